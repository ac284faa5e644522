package policy

import "net/http"

// AllowsPath reports whether the policy allows a GET of a path.
func (p *Policy) AllowsPath(path string) bool {
	request, err := Parse(http.MethodGet, path, "", false)
	return err == nil && p.Decide(&request).Allowed
}
