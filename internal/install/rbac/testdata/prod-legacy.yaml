# What credential broker needs on cluster prod.
# WARNING: with the verb impersonate, the credential can do everything that these users
# and groups may do, whatever the policies say.
# Kubernetes 1.36 and later can limit it to the policies.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: kuberelay:broker
  labels:
    app.kubernetes.io/managed-by: kuberelay
rules:
  - {apiGroups: [""], resources: [users], resourceNames: [alice, bob, oncall], verbs: [impersonate]}
  - {apiGroups: [""], resources: [groups], resourceNames: [dev, ops, pagers], verbs: [impersonate]}
  - {apiGroups: [authentication.k8s.io], resources: [uids], resourceNames: [u-2], verbs: [impersonate]}
  - {apiGroups: [authentication.k8s.io], resources: [userextras/example.org/team], resourceNames: [red], verbs: [impersonate]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: kuberelay:broker
  labels:
    app.kubernetes.io/managed-by: kuberelay
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: kuberelay:broker
subjects:
  - kind: ServiceAccount
    namespace: kube-system
    name: broker
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: kuberelay:broker
  namespace: build
  labels:
    app.kubernetes.io/managed-by: kuberelay
rules:
  - {apiGroups: [""], resources: [serviceaccounts/token], resourceNames: [runner], verbs: [create]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: kuberelay:broker
  namespace: build
  labels:
    app.kubernetes.io/managed-by: kuberelay
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: kuberelay:broker
subjects:
  - kind: ServiceAccount
    namespace: kube-system
    name: broker
---
# What credential ci needs on cluster prod.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: kuberelay:ci
  namespace: build
  labels:
    app.kubernetes.io/managed-by: kuberelay
rules:
  - {apiGroups: [batch], resources: [jobs], verbs: [create, delete]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: kuberelay:ci
  namespace: build
  labels:
    app.kubernetes.io/managed-by: kuberelay
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: kuberelay:ci
subjects:
  - kind: ServiceAccount
    namespace: kube-system
    name: ci
---
# What credential agents needs on cluster prod.
# WARNING: anyone who has credential agents can become an administrator of cluster prod:
# it may impersonate the group system:masters, which is named for root. To prevent that,
# name another group, and bind that to the ClusterRole cluster-admin: a binding can be
# deleted.
# WARNING: with the verb impersonate, the credential can do everything that these users
# and groups may do, whatever the policies say.
# Kubernetes 1.36 and later can limit it to the policies.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: kuberelay:agents
  labels:
    app.kubernetes.io/managed-by: kuberelay
rules:
  - {apiGroups: [""], resources: [users], resourceNames: ['system:node:worker-1', root], verbs: [impersonate]}
  - {apiGroups: [""], resources: [groups], resourceNames: ['system:masters'], verbs: [impersonate]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: kuberelay:agents
  labels:
    app.kubernetes.io/managed-by: kuberelay
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: kuberelay:agents
subjects:
  - kind: ServiceAccount
    namespace: kube-system
    name: agents
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: kuberelay:agents
  namespace: build
  labels:
    app.kubernetes.io/managed-by: kuberelay
rules:
  - {apiGroups: [""], resources: [serviceaccounts], resourceNames: [agent], verbs: [impersonate]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: kuberelay:agents
  namespace: build
  labels:
    app.kubernetes.io/managed-by: kuberelay
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: kuberelay:agents
subjects:
  - kind: ServiceAccount
    namespace: kube-system
    name: agents
---
# What health checks and discovery need on cluster prod, as the user of its kubeconfig.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: kuberelay-probes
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
  name: kuberelay-probes
  labels:
    app.kubernetes.io/managed-by: kuberelay
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: kuberelay-probes
subjects:
  - apiGroup: rbac.authorization.k8s.io
    kind: User
    name: prober
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: kuberelay-probes
  namespace: default
  labels:
    app.kubernetes.io/managed-by: kuberelay
rules:
  - {apiGroups: [discovery.k8s.io], resources: [endpointslices], verbs: [list]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: kuberelay-probes
  namespace: default
  labels:
    app.kubernetes.io/managed-by: kuberelay
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: Role
  name: kuberelay-probes
subjects:
  - apiGroup: rbac.authorization.k8s.io
    kind: User
    name: prober
