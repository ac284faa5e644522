// This continues the recipe of docs/clients.md.
import { Watch } from '@kubernetes/client-node';

console.log(pods.items.map((pod) => pod.metadata.name));

const api = config.makeApiClient(CoreV1Api);
const namespace = process.env.NAMESPACE;
const { resourceVersion } = (await api.listNamespacedConfigMap({ namespace })).metadata;
await new Watch(config).watch(
  `/api/v1/namespaces/${namespace}/configmaps`,
  { resourceVersion },
  async (type, { metadata: { name } }) => {
    await api.createNamespacedSecret({ namespace, body: { metadata: { name } } });
    console.log(type, name);
  },
  (error) => {
    console.error('the watch has ended:', error);
    process.exit(1);
  },
);
