package message

// ClientPathsRule is the policy rule, in YAML, that messages advise and that the templates have. Besides discovery,
// it allows what clients check their connection with: /version/ for Python's, and /healthz for Headlamp.
const ClientPathsRule = "{verbs: [get], nonResourceURLs: [/version, /version/, /healthz, /livez, /readyz, /api, /api/*, /apis, /apis/*, /openapi/*]}"
