# Two hosts of kuberelay that serve the cluster they run in: docs/kubernetes.md
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
images:
- {name: kuberelay, newName: registry.example.org/kuberelay, newTag: v1}
resources:
- namespace.yaml
- roles.yaml
- people.yaml
- services.yaml
- statefulset.yaml
# - monitor.yaml    # needs Prometheus' operator
configMapGenerator:    # a change restarts the pods in turn
- {name: kuberelay, namespace: kuberelay, files: [config.yaml, in-cluster.kubeconfig]}
