# What the people may do, here and wherever else they are in this group.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: kuberelay-users:prod:view:pods
  labels: {app.kubernetes.io/managed-by: kuberelay}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: view}
subjects:
- {apiGroup: rbac.authorization.k8s.io, kind: Group, name: engineering}
