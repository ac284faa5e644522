apiVersion: apps/v1
kind: StatefulSet
metadata: {name: kuberelay, namespace: kuberelay}
spec:
  replicas: 2
  serviceName: kuberelay-gossip
  podManagementPolicy: Parallel    # no pod waits for one that is not ready
  selector:
    matchLabels: {app.kubernetes.io/name: kuberelay}
  template:
    metadata:
      labels: {app.kubernetes.io/name: kuberelay}
    spec:
      serviceAccountName: kuberelay
      enableServiceLinks: false
      terminationGracePeriodSeconds: 30    # preStop, kuberelay's gracePeriod of 10 s, and 5 s to exit
      securityContext:
        runAsNonRoot: true
        runAsUser: 65532
        runAsGroup: 65532
        fsGroup: 65532
        seccompProfile: {type: RuntimeDefault}
      topologySpreadConstraints:
      - topologyKey: kubernetes.io/hostname
        maxSkew: 1
        whenUnsatisfiable: ScheduleAnyway
        labelSelector:
          matchLabels: {app.kubernetes.io/name: kuberelay}
      containers:
      - name: kuberelay
        image: kuberelay
        ports:
        - {name: https, containerPort: 8443}
        - {name: metrics, containerPort: 9802}
        - {name: gossip-tcp, containerPort: 7946}
        - {name: gossip-udp, containerPort: 7946, protocol: UDP}
        readinessProbe:    # the pods' own cluster, by its name in config.yaml; other clusters do not count
          httpGet: {port: metrics, path: "/readyz?cluster=prod"}
          periodSeconds: 2
          timeoutSeconds: 2
        livenessProbe:    # does not depend on the cluster
          httpGet: {port: metrics, path: /healthz}
          timeoutSeconds: 5
        lifecycle:
          preStop:    # new connections arrive until every node and load balancer has left the pod
            sleep: {seconds: 10}
        resources:
          requests: {cpu: 100m, memory: 128Mi}
          limits: {memory: 1Gi}
        env:    # 90 % of the memory limit: change both together
        - {name: GOMEMLIMIT, value: 900MiB}
        securityContext:
          allowPrivilegeEscalation: false
          readOnlyRootFilesystem: true
          capabilities: {drop: [ALL]}
        volumeMounts:
        - {name: config, mountPath: /etc/kuberelay, readOnly: true}
        - {name: run, mountPath: /run/kuberelay}
        - {name: state, mountPath: /var/lib/kuberelay}
      volumes:
      - name: config
        projected:
          defaultMode: 0400
          sources:
          - configMap: {name: kuberelay}
          - secret: {name: kuberelay}    # tls.crt, tls.key and gossip.key
      - {name: run, emptyDir: {}}
  volumeClaimTemplates:    # revocations outlive both pods
  - metadata: {name: state}
    spec:
      accessModes: [ReadWriteOnce]
      resources:
        requests: {storage: 1Gi}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: kuberelay, namespace: kuberelay}
spec:
  maxUnavailable: 1
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels: {app.kubernetes.io/name: kuberelay}
