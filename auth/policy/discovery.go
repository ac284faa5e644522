package policy

import "net/http"

// DiscoveryRule is the rule, in YAML, for the discovery paths that kubectl and Helm read before they run
// a command. Other clients need further paths: see docs/policies.md.
const DiscoveryRule = "{verbs: [get], nonResourceURLs: [/version, /api, /api/*, /apis, /apis/*, /openapi/*]}"

// AllowsPath reports whether the policy allows a GET of a path.
func (p *Policy) AllowsPath(path string) bool {
	request, err := Parse(http.MethodGet, path, "", false)
	return err == nil && p.Decide(&request).Allowed
}
