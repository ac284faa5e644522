// An agent in miniature. It starts the server of an MCP configuration as MCP's SDK does, reads a
// pod, and tries to delete it. Arguments: the configuration's file, a namespace, a pod.
import { readFileSync } from 'node:fs'
import { Client } from '@modelcontextprotocol/sdk/client/index.js'
import { StdioClientTransport } from '@modelcontextprotocol/sdk/client/stdio.js'

const [file, namespace, name] = process.argv.slice(2)
const client = new Client({ name: 'agent', version: '1' })
client.onerror = (error) => { // such as a line on standard output that is not the protocol's
  console.log('protocol error:', error.message)
  process.exitCode = 1
}
const patience = { timeout: 180_000 }
await client.connect(new StdioClientTransport(JSON.parse(readFileSync(file)).mcpServers.kubernetes), patience)
for (const tool of ['kubectl_get', 'kubectl_delete']) {
  const answer = await client.callTool({ name: tool, arguments: { resourceType: 'pods', namespace, name } }, undefined, patience)
    .then((result) => result.content[0].text, (error) => error.message)
  console.log(`${tool}: ${answer.replaceAll(/\s+/g, ' ')}`)
}
await client.close()
