# Every field: kuberelay schema, or docs/configuration.md. After a change: kuberelay check.
# After a change of policies or clients, also: kuberelay rbac | kubectl apply -f -
apiVersion: kuberelay/v1alpha1
kind: Configuration

clusters:
- name: "prod"
  kubeconfig: {path: "/etc/kuberelay/prod.kubeconfig"}    # the API server, and the user for health checks
  # servers: [https://10.0.0.12:6443]    # another API server, to start while the first is down

credentials:    # the service account kube-system/kuberelay, which may act as the users below
- {name: "prod", tokenFile: "/etc/kuberelay/prod.token"}

policies:    # the cluster's RBAC must allow a request, too
- name: read-only
  rules:
  - {verbs: [get, list, watch], apiGroups: ["*"], resources: ["*"], except: [{apiGroups: [""], resources: [secrets]}]}
  - {verbs: [get], nonResourceURLs: [/version, /livez, /readyz, /api, /api/*, /apis, /apis/*, /openapi/*]}

clients:
- name: "alice"
  match: [{unixUser: "alice"}]
  grants: [{cluster: "prod", credential: "prod", impersonate: {user: "alice"}, policy: read-only}]

listeners:
- {name: curl, address: "127.0.0.1:8001", mode: shared, cluster: "prod", identify: [uid]}
- {name: tokens, address: "unix:///etc/kuberelay/api.sock", socketMode: "0666", mode: shared, cluster: "prod", identify: [uid]}
- name: kubectl
  address: "127.0.0.1:8443"
  mode: shared
  cluster: "prod"
  identify: [bearer]
  tls: {certFile: "/etc/kuberelay/tls.crt", keyFile: "/etc/kuberelay/tls.key"}

admin: {address: "127.0.0.1:9801", controlSocket: "/etc/kuberelay/admin.sock"}
audit: {file: "/etc/kuberelay/audit.jsonl"}
stateFile: "/etc/kuberelay/state.json"
