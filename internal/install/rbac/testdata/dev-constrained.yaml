# What credential broker needs on cluster dev.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: kuberelay:broker
  labels:
    app.kubernetes.io/managed-by: kuberelay
rules:
  - {apiGroups: [authentication.k8s.io], resources: [users], resourceNames: [alice], verbs: ['impersonate:user-info']}
  - {apiGroups: [authentication.k8s.io], resources: [groups], resourceNames: [dev], verbs: ['impersonate:user-info']}
  - {apiGroups: [authorization.k8s.io], resources: [selfsubjectaccessreviews, selfsubjectrulesreviews], verbs: ['impersonate-on:user-info:create']}
  - {apiGroups: [authentication.k8s.io], resources: [selfsubjectreviews], verbs: ['impersonate-on:user-info:create']}
  - {apiGroups: ['*'], resources: ['*'], verbs: ['impersonate-on:user-info:get', 'impersonate-on:user-info:list', 'impersonate-on:user-info:watch', 'impersonate-on:user-info:create', 'impersonate-on:user-info:update', 'impersonate-on:user-info:patch', 'impersonate-on:user-info:delete', 'impersonate-on:user-info:deletecollection']}
  - {nonResourceURLs: ['*'], verbs: ['impersonate-on:user-info:get', 'impersonate-on:user-info:head', 'impersonate-on:user-info:post', 'impersonate-on:user-info:put', 'impersonate-on:user-info:patch', 'impersonate-on:user-info:delete', 'impersonate-on:user-info:options']}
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
# What health checks and discovery need on cluster dev, as the user of its kubeconfig.
# Clients of the listener me are this user, too: what they need is not included.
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
