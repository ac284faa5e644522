apiVersion: v1
kind: Service
metadata: {name: kuberelay, namespace: kuberelay}
spec:
  type: LoadBalancer
  externalTrafficPolicy: Local    # keeps the caller's address for the audit log
  selector: {app.kubernetes.io/name: kuberelay}
  ports:
  - {name: https, port: 443, targetPort: https}
---
apiVersion: v1
kind: Service
metadata: {name: kuberelay-gossip, namespace: kuberelay}
spec:
  clusterIP: None
  publishNotReadyAddresses: true    # a pod must learn of revocations while it is not ready, too
  selector: {app.kubernetes.io/name: kuberelay}
  ports:
  - {name: gossip-tcp, port: 7946}
  - {name: gossip-udp, port: 7946, protocol: UDP}
