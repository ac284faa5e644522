"""Watches config maps with the official Kubernetes client for Python, which finds the cluster
through KUBECONFIG.

watch.py NAMESPACE POD: has the pod echo the name of each new config map. The watch has a timeout,
so the client does not open it again by itself.
"""

import sys

from kubernetes import client, config, watch
from kubernetes.stream import stream

namespace, pod = sys.argv[1:]
config.load_kube_config()
api = client.CoreV1Api()
version = api.list_namespaced_config_map(namespace).metadata.resource_version
print("watching", flush=True)
for event in watch.Watch().stream(api.list_namespaced_config_map, namespace, resource_version=version, timeout_seconds=600):
    said = stream(client.CoreV1Api().connect_get_namespaced_pod_exec, pod, "default", command=["echo", event["object"].metadata.name],
                  stdout=True, stderr=True, stdin=False, tty=False, _request_timeout=60)
    print("exec says", said.strip(), flush=True)
