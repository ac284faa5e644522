# Printed by this command; run it again after a change of config.yaml's clients or policies:
#   kuberelay rbac --config=config.yaml --impersonation=legacy --subject=ServiceAccount:kuberelay/kuberelay --probe-subject=ServiceAccount:kuberelay/kuberelay
---
# What credential prod needs on cluster prod.
# WARNING: anyone who has credential prod can become an administrator of cluster prod: it
# may impersonate any user, administrators and the control plane included, as names are
# not known in advance for engineering. To prevent that, make each person a client, or
# pass on their own tokens with a credential that has caller: true.
# A rule without resourceNames allows any user or group, because people's names are not
# known in advance.
# WARNING: with the verb impersonate, the credential can do everything that these users
# and groups may do, whatever the policies say.
# Kubernetes 1.36 and later can limit it to the policies.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: kuberelay:prod:pods
  labels:
    app.kubernetes.io/managed-by: kuberelay
rules:
  - {apiGroups: [""], resources: [users], verbs: [impersonate]}
  - {apiGroups: [""], resources: [groups], resourceNames: [engineering], verbs: [impersonate]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: kuberelay:prod:pods
  labels:
    app.kubernetes.io/managed-by: kuberelay
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: kuberelay:prod:pods
subjects:
  - kind: ServiceAccount
    namespace: kuberelay
    name: kuberelay
---
# What health checks and discovery need on cluster prod, as the user of its kubeconfig.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: kuberelay-probes:pods
  labels:
    app.kubernetes.io/managed-by: kuberelay
rules:
  - {nonResourceURLs: [/readyz, /livez, /livez/ping, /api, /apis], verbs: [get]}
  - {apiGroups: [""], resources: [namespaces], resourceNames: [kube-system], verbs: [get]}
  - {apiGroups: [apiregistration.k8s.io], resources: [apiservices], verbs: [list]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: kuberelay-probes:pods
  labels:
    app.kubernetes.io/managed-by: kuberelay
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: kuberelay-probes:pods
subjects:
  - kind: ServiceAccount
    namespace: kuberelay
    name: kuberelay
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: kuberelay-probes:pods
  namespace: default
  labels:
    app.kubernetes.io/managed-by: kuberelay
rules:
  - {apiGroups: [discovery.k8s.io], resources: [endpointslices], verbs: [list]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: kuberelay-probes:pods
  namespace: default
  labels:
    app.kubernetes.io/managed-by: kuberelay
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: kuberelay-probes:pods
subjects:
  - kind: ServiceAccount
    namespace: kuberelay
    name: kuberelay
