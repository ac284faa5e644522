# Both pods use this configuration. See docs/configuration.md for all fields.
apiVersion: kuberelay/v1alpha1
kind: Configuration
installation: pods    # included in the RBAC role names

clusters:
- {name: prod, kubeconfig: {path: /etc/kuberelay/in-cluster.kubeconfig}}

credentials:    # the pod's service account, whose token the kubelet renews
- {name: prod, tokenFile: /var/run/secrets/kubernetes.io/serviceaccount/token}

policies:    # the cluster's RBAC must allow a request, too
- name: everything
  rules:
  - {verbs: ["*"], apiGroups: ["*"], resources: ["*"]}
  - {verbs: ["*"], nonResourceURLs: ["*"]}

issuers:    # ID tokens need the claims email, email_verified and groups: docs/identity-providers.md
- {name: team, url: "https://login.example.org", audience: kuberelay}

# Limits per client or person. They allow for Helm, stern and Argo CD, but stop a runaway loop.
defaultLimits: {requestsPerSecond: 1000, burst: 5000, maxInFlight: 1000, maxWatches: 2000, maxUpgrades: 100}

clients:
- name: engineering
  match: [{oidc: {issuer: team, claims: {groups: engineering}}}]
  people: {claim: email}
  grants: [{cluster: prod, credential: prod, impersonate: {user: "{person}", groups: [engineering]}, policy: everything}]

listeners:
- name: kubectl
  mode: shared
  cluster: prod
  address: ":8443"
  sharedName: k8s.example.org:443
  identify: [oidc]
  tls: {certFile: /etc/kuberelay/tls.crt, keyFile: /etc/kuberelay/tls.key}

gossip:
  bindAddress: ":7946"
  peers: [kuberelay-gossip]    # the headless Service
  secretKeyFiles: [/etc/kuberelay/gossip.key]

admin: {metricsAddress: ":9802", controlSocket: /run/kuberelay/admin.sock}
audit: {file: "-"}
stateFile: /var/lib/kuberelay/state.json
