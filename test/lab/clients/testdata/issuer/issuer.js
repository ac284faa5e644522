// An OpenID Connect issuer: oidc-provider with its own login and consent pages, which accept any
// name and password.
//
//   node issuer.js CERTIFICATE KEY SETTINGS
//
// SETTINGS is JSON; see below for its fields. Each line on standard input replaces the signing key.
import { generateKeyPairSync } from 'node:crypto';
import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { createServer } from 'node:https';
import { createInterface } from 'node:readline';

import Provider from 'oidc-provider';
import MemoryAdapter from 'oidc-provider/lib/adapters/memory_adapter.js';

const [certificate, key, settings] = process.argv.slice(2);
const {
  client = {}, // replaces fields of the client's registration
  groups = ['engineering'], // of every person
  lifetime = 3600, // of ID tokens, in seconds
  conformIdTokenClaims = false, // true, the package's default, keeps the scopes' claims at userinfo
  claimsParameter = false, // lets a client ask for single claims
  alwaysRefresh = false, // issues refresh tokens without offline_access
  hideOfflineAccess = false, // leaves that scope out of the issuer's list
} = JSON.parse(settings);

let handle;
const server = createServer({ cert: readFileSync(certificate), key: readFileSync(key) }, (...args) => handle(...args));
await once(server.listen(0, '127.0.0.1'), 'listening');
const url = `https://127.0.0.1:${server.address().port}`;

function startWithNewKey() {
  const { privateKey } = generateKeyPairSync('rsa', { modulusLength: 2048 });
  const provider = new Provider(url, {
    // One store for the process, so that sessions and refresh tokens outlive a Provider.
    adapter: (model) => new MemoryAdapter(model),
    jwks: { keys: [privateKey.export({ format: 'jwk' })] },
    cookies: { keys: ['only for tests'] },
    clients: [{
      client_id: 'kuberelay',
      application_type: 'native',
      token_endpoint_auth_method: 'none',
      redirect_uris: ['http://127.0.0.1/callback'],
      grant_types: ['authorization_code', 'refresh_token', 'urn:ietf:params:oauth:grant-type:device_code'],
      ...client,
    }],
    claims: { openid: ['sub'], email: ['email', 'email_verified'], groups: ['groups'], staff: ['department'] },
    findAccount: (ctx, sub) => ({
      accountId: sub,
      claims: () => ({ sub, email: `${sub}@example.org`, email_verified: true, groups, department: 'platform' }),
    }),
    features: { deviceFlow: { enabled: true }, revocation: { enabled: true }, claimsParameter: { enabled: claimsParameter } },
    ttl: { IdToken: lifetime },
    conformIdTokenClaims,
    ...(alwaysRefresh && { issueRefreshToken: () => true }),
  });
  provider.use(async (ctx, next) => {
    await next();
    if (hideOfflineAccess && ctx.oidc?.route === 'discovery') {
      ctx.body.scopes_supported = ctx.body.scopes_supported.filter((scope) => scope !== 'offline_access');
    }
  });
  provider.on('authorization.success', ({ oidc }) => console.log(`authorized ${JSON.stringify(oidc.params)}`));
  provider.on('grant.success', ({ oidc }) => console.log(`granted ${oidc.params.grant_type}`));
  provider.on('grant.revoked', ({ oidc }) => console.log(`revoked at ${oidc.route}`));
  provider.on('server_error', (ctx, error) => console.log(error));
  handle = provider.callback();
}

startWithNewKey();
console.log(`issuer ${url}`);
for await (const _ of createInterface({ input: process.stdin })) {
  startWithNewKey();
  console.log('the key is replaced');
}
server.close();
