# What credential broker needs on cluster prod.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: kuberelay:broker
  labels:
    app.kubernetes.io/managed-by: kuberelay
rules:
  - {apiGroups: [authentication.k8s.io], resources: [users], resourceNames: [alice, bob, oncall], verbs: ['impersonate:user-info']}
  - {apiGroups: [authentication.k8s.io], resources: [groups], resourceNames: [dev, ops, pagers], verbs: ['impersonate:user-info']}
  - {apiGroups: [authentication.k8s.io], resources: [uids], resourceNames: [u-2], verbs: ['impersonate:user-info']}
  - {apiGroups: [authentication.k8s.io], resources: [userextras/example.org/team], resourceNames: [red], verbs: ['impersonate:user-info']}
  - {apiGroups: [authorization.k8s.io], resources: [selfsubjectaccessreviews, selfsubjectrulesreviews], verbs: ['impersonate-on:user-info:create']}
  - {apiGroups: [authentication.k8s.io], resources: [selfsubjectreviews], verbs: ['impersonate-on:user-info:create']}
  - {apiGroups: ["", apps], resources: [pods, pods/log, deployments], verbs: ['impersonate-on:user-info:get', 'impersonate-on:user-info:list', 'impersonate-on:user-info:watch']}
  - {nonResourceURLs: [/version, /api, /api/*, /apis, /apis/*], verbs: ['impersonate-on:user-info:get']}
  - {apiGroups: [""], resources: [services/proxy, services/status], verbs: ['impersonate-on:user-info:get', 'impersonate-on:user-info:create']}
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
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: kuberelay:broker
  namespace: team-a
  labels:
    app.kubernetes.io/managed-by: kuberelay
rules:
  - {apiGroups: [""], resources: [pods/exec, pods/portforward], verbs: ['impersonate-on:user-info:get', 'impersonate-on:user-info:create']}
  - {apiGroups: [""], resources: [configmaps], resourceNames: [settings], verbs: ['impersonate-on:user-info:get', 'impersonate-on:user-info:patch']}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: kuberelay:broker
  namespace: team-a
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
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: kuberelay:broker
  namespace: team-b
  labels:
    app.kubernetes.io/managed-by: kuberelay
rules:
  - {apiGroups: [""], resources: [pods/exec, pods/portforward], verbs: ['impersonate-on:user-info:get', 'impersonate-on:user-info:create']}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: kuberelay:broker
  namespace: team-b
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
# Needed for root: service accounts and nodes with groups, a UID or extras,
# extras without a domain, and system:masters cannot be impersonated in any other way.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: kuberelay:agents
  labels:
    app.kubernetes.io/managed-by: kuberelay
rules:
  - {apiGroups: [authentication.k8s.io], resources: [nodes], resourceNames: [worker-1], verbs: ['impersonate:arbitrary-node']}
  - {apiGroups: [""], resources: [users], resourceNames: [root], verbs: [impersonate]}
  - {apiGroups: [""], resources: [groups], resourceNames: ['system:masters'], verbs: [impersonate]}
  - {apiGroups: [authorization.k8s.io], resources: [selfsubjectaccessreviews, selfsubjectrulesreviews], verbs: ['impersonate-on:serviceaccount:create', 'impersonate-on:arbitrary-node:create']}
  - {apiGroups: [authentication.k8s.io], resources: [selfsubjectreviews], verbs: ['impersonate-on:serviceaccount:create', 'impersonate-on:arbitrary-node:create']}
  - {apiGroups: ["", apps], resources: [pods, pods/log, deployments], verbs: ['impersonate-on:arbitrary-node:get', 'impersonate-on:arbitrary-node:list', 'impersonate-on:arbitrary-node:watch']}
  - {nonResourceURLs: [/version, /api, /api/*, /apis, /apis/*], verbs: ['impersonate-on:arbitrary-node:get']}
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
  - {apiGroups: [authentication.k8s.io], resources: [serviceaccounts], resourceNames: [agent], verbs: ['impersonate:serviceaccount']}
  - {apiGroups: [batch], resources: [jobs], verbs: ['impersonate-on:serviceaccount:create', 'impersonate-on:serviceaccount:delete']}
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
