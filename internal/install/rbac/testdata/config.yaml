apiVersion: kuberelay/v1alpha1
kind: Configuration
clusters:
- {name: prod, kubeconfig: {path: /nonexistent/prod}}
- {name: dev, kubeconfig: {path: /nonexistent/dev}, discovery: {mode: none}, healthCheck: {path: "/readyz?exclude=etcd"}}
credentials:
- {name: broker, tokenFile: /nonexistent/token}
- {name: ci, serviceAccountToken: {credential: broker, cluster: prod, namespace: build, serviceAccount: runner}}
- {name: agents, tokenFile: /nonexistent/agents}
- {name: unused, tokenFile: /nonexistent/unused}
policies:
- name: read-only
  rules:
  - {verbs: [get, list, watch], apiGroups: ["", apps], resources: [pods, pods/log, deployments]}
  - {verbs: [get], nonResourceURLs: [/version, /api, /api/*, /apis, /apis/*]}
- name: shell
  rules:
  - {verbs: [create], apiGroups: [""], resources: [pods/exec, pods/portforward], namespaces: [team-a, team-b]}
  - {verbs: [get, patch], apiGroups: [""], resources: [configmaps], namespaces: [team-a], resourceNames: [settings]}
  - {verbs: [get, create], apiGroups: [""], resources: ["services/*"]}
- name: everything
  rules:
  - {verbs: ["*"], apiGroups: ["*"], resources: ["*"]}
  - {verbs: ["*"], nonResourceURLs: ["*"]}
- name: builds
  rules:
  - {verbs: [create, delete], apiGroups: [batch], resources: [jobs], namespaces: [build]}
clients:
- name: alice
  match: [{uid: 1001}]
  grants:
  - {cluster: prod, credential: broker, policy: read-only, impersonate: {user: alice, groups: [dev]}}
  - {cluster: dev, credential: broker, policy: everything, impersonate: {user: alice, groups: [dev]}}
- name: bob
  match: [{uid: 1002}]
  grants: [{cluster: prod, credential: broker, policy: shell, impersonate: {user: bob, uid: u-2, groups: [dev, ops], extra: {example.org/Team: [red]}}}]
  allowImpersonation: {users: [oncall], groups: [pagers]}
- name: builder
  match: [{uid: 1003}]
  grants: [{cluster: prod, credential: ci, policy: builds}]
- name: agent
  match: [{uid: 1004}]
  grants: [{cluster: prod, credential: agents, policy: builds, impersonate: {user: "system:serviceaccount:build:agent"}}]
- name: node
  match: [{uid: 1005}]
  grants: [{cluster: prod, credential: agents, policy: read-only, impersonate: {user: "system:node:worker-1"}}]
- name: root
  match: [{uid: 1006}]
  grants: [{cluster: prod, credential: agents, policy: everything, impersonate: {user: root, groups: ["system:masters"]}}]
listeners:
- {name: team, address: "127.0.0.1:8001", mode: shared, cluster: prod, identify: [uid]}
- {name: me, address: "127.0.0.1:8002", mode: single, cluster: dev}
