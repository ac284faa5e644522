# See docs/configuration.md or kuberelay schema for all fields. Validate edits with kuberelay check.
# After you change policies or clients, also run: kuberelay rbac | kubectl apply -f -
apiVersion: kuberelay/v1alpha1
kind: Configuration
installation: "kube-system.kuberelay" # included in the RBAC role names
hostFile: "/tmp/kuberelay-v0.15.0/host.yaml" # this host's name and address, which differ between hosts
# Limits per client or person. They allow for Helm, stern and Argo CD, but stop a runaway loop.
defaultLimits: {requestsPerSecond: 1000, burst: 5000, maxInFlight: 1000, maxWatches: 2000, maxUpgrades: 100}

clusters:
- name: "prod"
  kubeconfig: {path: "/tmp/kuberelay-v0.15.0/prod.kubeconfig"} # the API server, and the user for health checks
  # servers: [https://10.0.0.12:6443]    # API servers that discovery does not find

credentials: # the service account kube-system/kuberelay, which impersonates the users below
- {name: "prod", tokenFile: "/tmp/kuberelay-v0.15.0/prod.token"}
- {name: "user.prod.carol", kubeconfig: {path: "/tmp/kuberelay-v0.15.0/user-credentials/prod/carol.kubeconfig"}}
- {name: "user.prod.dave", kubeconfig: {path: "/tmp/kuberelay-v0.15.0/user-credentials/prod/dave.kubeconfig"}}

policies: # the cluster's RBAC must allow a request, too
- name: read-only
  rules:
  - {verbs: [get, list, watch], apiGroups: ["*"], resources: ["*"], except: [{apiGroups: [""], resources: [secrets]}, {apiGroups: [image.openshift.io], resources: [imagestreams/secrets]}]}
  - {verbs: [get], nonResourceURLs: [/version, /version/, /healthz, /livez, /readyz, /api, /api/*, /apis, /apis/*, /openapi/*]}
- name: everything
  rules:
  - {verbs: ["*"], apiGroups: ["*"], resources: ["*"]}
  - {verbs: ["*"], nonResourceURLs: ["*"]}

clients:
- name: "alice"
  match: [{unixUser: "alice"}, {certificate: {commonName: "alice"}}]
  grants: [{cluster: "prod", credential: "prod", impersonate: {user: "alice"}, policy: read-only}]
- name: "bob"
  match: [{unixUser: "bob"}, {certificate: {commonName: "bob"}}]
  grants: [{cluster: "prod", credential: "prod", impersonate: {user: "bob"}, policy: read-only}]
- name: "carol"
  match: [{unixUser: "carol"}, {certificate: {commonName: "carol"}}]
  fallThrough: true
  grants: [{cluster: "prod", credential: "user.prod.carol", policy: "everything"}]
- name: "dave"
  match: [{unixUser: "dave"}, {certificate: {commonName: "dave"}}]
  fallThrough: true
  grants: [{cluster: "prod", credential: "user.prod.dave", policy: "everything"}]

listeners:
- {name: curl, address: "{address}:8001", mode: shared, cluster: "prod", identify: [uid]}
- {name: tokens, address: "unix:///tmp/kuberelay-v0.15.0/api.sock", socketMode: "0666", mode: shared, cluster: "prod", identify: [uid]}
- name: kubectl
  mode: shared
  cluster: "prod"
  address: "{address}:8443"
  advertiseURL: "https://{host}:8443"
  identify: [bearer, certificate]
  tls: {certFile: "/tmp/kuberelay-v0.15.0/tls.crt", keyFile: "/tmp/kuberelay-v0.15.0/tls.key", clientCAFile: "/tmp/kuberelay-v0.15.0/authority.crt"}

gossip:
  bindAddress: "{address}:7946"
  secretKeyFiles: ["/tmp/kuberelay-v0.15.0/gossip.key"]
  relay:
    bindAddress: "{address}:7947"
    certFile: "/tmp/kuberelay-v0.15.0/relay.crt"
    keyFile: "/tmp/kuberelay-v0.15.0/relay.key"
    caFile: "/tmp/kuberelay-v0.15.0/authority.crt"

admin: {address: "{address}:9801", controlSocket: "/tmp/kuberelay-v0.15.0/admin.sock"}
audit: {file: "/tmp/kuberelay-v0.15.0/audit.jsonl"}
stateFile: "/tmp/kuberelay-v0.15.0/state.json"
