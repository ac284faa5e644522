apiVersion: kuberelay/v1alpha1
kind: Configuration
clusters:
- name: prod
  kubeconfig: {path: /tmp/kuberelay-v0.1.0/prod.kubeconfig}
  servers: [https://127.0.0.1:16444, https://127.0.0.1:16445]
  discovery: {mode: none}
credentials:
- {name: broker, tokenFile: /tmp/kuberelay-v0.1.0/prod.token}
policies:
- name: all
  rules: [{verbs: ["*"], apiGroups: ["*"], resources: ["*"]}]
clients:
- name: alice
  match: [{tokenSHA256: 19c28a50b1a09097592e7ceddb7e0771ff4d469747541a7536579eef857e05ce}]
  grants:
  - {cluster: prod, credential: broker, impersonate: {user: alice}, policy: all, onRequest: {maxFor: 4h, approvals: 1, approvers: {root: []}}}
- name: bob
  match: [{tokenSHA256: 800480042268218663feef3ea54d81ed3f976c98c38d5fd7afbe22810ec16334}]
  grants:
  - {cluster: prod, credential: broker, impersonate: {user: bob}, policy: all, onRequest: {maxFor: 4h, approvals: 2, approvers: {root: [], eve: []}}}
- name: carol
  match: [{tokenSHA256: 7efa3d541f0c00bd394d267ad3e2b99c0870ce0bd7dcadb9f89a82aa8de48941}]
  grants:
  - {cluster: prod, credential: broker, impersonate: {user: carol}, policy: all}
- name: dev
  people: {}
  match: [{certificate: {organization: dev}}]
  grants:
  - {cluster: prod, credential: broker, impersonate: {user: "{person}"}, policy: all}
listeners:
- {name: team, address: "127.0.0.1:18443", mode: shared, cluster: prod, identify: [bearer]}
admin: {address: "127.0.0.1:19801", controlSocket: /tmp/kuberelay-v0.1.0/admin.sock}
stateFile: /tmp/kuberelay-v0.1.0/state.json
