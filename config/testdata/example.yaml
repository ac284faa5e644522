# A daemon for a team, with two clusters, three clients and a listener that works
# like kubectl proxy. kuberelay schema explains every field.
apiVersion: kuberelay/v1alpha1
kind: Configuration

clusters:
- name: prod
  # The server, its CA, and the credential for health checks and single listeners.
  kubeconfig: {path: /etc/kuberelay/prod.kubeconfig, context: prod}
  # More API servers; others are discovered through the cluster.
  servers: [https://10.0.0.11:6443, https://10.0.0.12:6443]
  discovery: {mode: endpoints, interval: 30s}
  balancer: {policy: sticky, slowStart: 30s}
  healthCheck: {path: /readyz, interval: 2s, timeout: 2s, unhealthyThreshold: 3, healthyThreshold: 2}
  breaker: {consecutiveFailures: 5, failureRatio: 0.5, minRequests: 20, window: 10s, openFor: 5s, maxOpenFor: 60s}
  retry: {maxAttempts: 3, budget: 0.2, maxBodyBytes: 4194304, holdWhenAllDown: 2s}
  streams: {resume: true, share: auto} # resume streams after a failure; share identical watches
- name: staging # with every default
  kubeconfig: {path: /etc/kuberelay/staging.kubeconfig}

# Credentials for calling clusters on behalf of clients. The secrets stay in separate files.
credentials:
- {name: prod-broker, tokenFile: /etc/kuberelay/prod.token}
- {name: prod-cert, clientCertificate: {certFile: /etc/kuberelay/tls.crt, keyFile: /etc/kuberelay/tls.key}}
- name: eks
  exec:
    command: /usr/local/bin/aws
    args: [eks, get-token, --cluster-name, prod]
    env: {AWS_PROFILE: prod}
    timeout: 20s
- {name: staging-user, kubeconfig: {path: /etc/kuberelay/staging.kubeconfig, context: staging}}
- name: deployer
  serviceAccountToken: {credential: prod-broker, cluster: prod, namespace: team, serviceAccount: deployer, ttl: 15m}

# Rules are written as in RBAC, and requests that no rule allows are denied. Clients can always
# check their own permissions, as kubectl auth can-i, k9s and Lens do.
policies:
- name: read-only
  rules:
  - {verbs: [get, list, watch], apiGroups: ["", apps], resources: [pods, pods/log, deployments], namespaces: [team-a]}
  - {verbs: [get], nonResourceURLs: [/version, /healthz, /livez, /readyz, /api, /api/*, /apis, /apis/*, /openapi/*]}
- name: debug
  rules:
  - {verbs: [get, list], apiGroups: [""], resources: [pods]}
  - {verbs: [create], apiGroups: [""], resources: [pods/exec, pods/attach]}
  - {verbs: [get], nonResourceURLs: [/version, /api, /api/*, /apis, /apis/*]}
- name: everything
  rules:
  - {verbs: ["*"], apiGroups: ["*"], resources: ["*"]}
  - {verbs: ["*"], nonResourceURLs: ["*"]}

# Limits per client or person. They allow for Helm, stern and Argo CD, but stop a runaway loop.
defaultLimits: {requestsPerSecond: 1000, burst: 5000, maxInFlight: 1000, maxWatches: 2000, maxUpgrades: 100}

clients:
- name: alice
  match: # any of these
  - {uid: 1001}
  - {tokenSHA256: "b5d4045c3f466fa91fe2cc6abe79232a1a57cdf104f7a26e716e0a1e2789df78", expires: 2099-01-01T00:00:00Z}
  - {certificate: {commonName: alice}}
  - {oidc: {issuer: https://login.example.org, caFile: /etc/kuberelay/tls.crt, audience: kuberelay, claim: email, value: alice@example.org}}
  grants:
  - {cluster: prod, credential: prod-broker, impersonate: {user: alice, groups: [dev]}, policy: read-only}
  - {cluster: staging, credential: staging-user, policy: everything}
  limits: {requestsPerSecond: 50, burst: 100, maxInFlight: 40, maxWatches: 200, maxUpgrades: 10}
  allowImpersonation: {users: [alice-admin], groups: [dev]} # whom alice may impersonate with --as
- name: bob
  match: [{unixUser: bob}]
  grants:
  - {cluster: prod, credential: prod-cert, policy: debug, record: true} # records exec sessions
  limits: {maxWatches: 1000} # the other limits come from defaultLimits
- name: deploy-bot
  match: [{uid: 1002}]
  grants:
  - {cluster: prod, credential: deployer, policy: everything}
  - {cluster: staging, credential: eks, policy: everything}

listeners:
# A listener without a default cluster serves clusters under /clusters/NAME/ only.
- name: team
  address: "127.0.0.1:8443"
  mode: shared
  tls: {certFile: /etc/kuberelay/tls.crt, keyFile: /etc/kuberelay/tls.key, clientCAFile: /etc/kuberelay/tls.crt}
  identify: [bearer, certificate, oidc]
  hosts: [kube.example.org]
# Authenticates local processes by their user ID.
- {name: local, address: "127.0.0.1:8001", mode: shared, identify: [uid]}
- {name: sock, address: "unix:///run/kuberelay/api.sock", socketMode: "0666", mode: shared, cluster: prod, identify: [uid]}
# Like kubectl proxy: anyone who can reach it has the permissions of the kubeconfig's user.
- {name: me, address: "127.0.0.1:8002", mode: single, cluster: staging, filter: {rejectPaths: ["^/api/.*/secrets"]}}
- {name: activated, address: "systemd:kuberelay.socket", mode: shared, identify: [uid]}

admin: {address: "127.0.0.1:9801", controlSocket: /run/kuberelay/admin.sock}
log: {level: info, format: json, accessLog: true}
audit: {file: /var/log/kuberelay/audit.jsonl, level: Metadata, onFailure: block}
recording: {directory: /var/log/kuberelay/sessions, input: false, onFailure: block, maxAge: 2160h}
stateFile: /var/lib/kuberelay/state.json
gracePeriod: 10s
