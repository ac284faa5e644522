# The job is named kuberelay/kuberelay, which the rules in deploy/prometheus match.
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata: {name: kuberelay, namespace: kuberelay}
spec:
  selector:
    matchLabels: {app.kubernetes.io/name: kuberelay}
  podMetricsEndpoints:
  - port: metrics
