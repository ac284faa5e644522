# Whoever may create pods or tokens in this namespace can use the service account, and so act as any user.
apiVersion: v1
kind: Namespace
metadata:
  name: kuberelay
  labels: {pod-security.kubernetes.io/enforce: restricted}
---
apiVersion: v1
kind: ServiceAccount
metadata: {name: kuberelay, namespace: kuberelay}
