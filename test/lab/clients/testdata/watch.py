# This continues the recipe of docs/clients.md.
import os
from kubernetes import watch

api, namespace = client.CoreV1Api(), os.environ["NAMESPACE"]
version = api.list_namespaced_config_map(namespace).metadata.resource_version
# With a timeout, the library does not reopen a watch that has ended.
for event in watch.Watch().stream(api.list_namespaced_config_map, namespace, resource_version=version, timeout_seconds=900):
    name = event["object"].metadata.name
    api.create_namespaced_secret(namespace, {"metadata": {"name": name}})
    print(event["type"], name, flush=True)
