package config

import (
	"fmt"
	"slices"

	"github.com/kuberelay/kuberelay/auth/header"
	"github.com/kuberelay/kuberelay/auth/policy"
	"github.com/kuberelay/kuberelay/internal/text/message"
)

// discoveryWarnings returns a warning for each policy with which a client cannot use kubectl,
// because it lacks the paths that kubectl reads first.
func (c *Configuration) discoveryWarnings() (w []string) {
	lacking := map[string][]string{} // the paths, by policy
	for _, spec := range c.Policies {
		compiled, err := policy.Compile(spec)
		if err != nil || !slices.ContainsFunc(spec.Rules, func(r policy.Rule) bool { return len(r.Resources) > 0 }) {
			continue
		}
		needed := []string{"/api", "/apis"}
		if slices.ContainsFunc(spec.Rules, storesObjects) {
			needed = append(needed, "/openapi/v3") // kubectl apply validates with it
		}
		lacking[spec.Name] = slices.DeleteFunc(needed, compiled.AllowsPath)
	}
	for i := range c.Clients {
		at := c.Clients[i].grantsByCluster()
		for _, g := range c.Clients[i].Grants {
			// An onRequest grant is used together with the client's permanent grant.
			covered := g.OnRequest != nil && at[g.Cluster].permanent
			if paths := lacking[g.Policy]; len(paths) > 0 && !covered {
				w = append(w,
					fmt.Sprintf("policy %q does not allow discovery (%s), which kubectl and Helm need: add the rule %s",
						g.Policy, message.List(paths), message.ClientPathsRule))
				delete(lacking, g.Policy)
			}
		}
	}
	return w
}

// impersonationWarnings returns warnings about users that constrained impersonation refuses. These are
// not errors, because the impersonate verb allows such users.
func (c *Configuration) impersonationWarnings() (w []string) {
	var reasons []string
	clients := map[string][]string{} // by reason
	for i := range c.Clients {
		for _, g := range c.Clients[i].Grants {
			as := g.Impersonate
			reason := header.User{User: as.User, UID: as.UID, Groups: as.Groups, Extra: as.Extra}.Unconstrainable()
			if reason == "" || slices.Contains(as.Groups, masters) { // mastersWarning covers that group
				continue
			}
			if clients[reason] == nil {
				reasons = append(reasons, reason)
			}
			clients[reason] = append(clients[reason], c.Clients[i].Name)
		}
	}
	for _, reason := range reasons {
		w = append(w, fmt.Sprintf("the constrained impersonation of Kubernetes 1.36 refuses %s; change that, or the credential needs the unlimited verb impersonate for these clients: %s",
			reason, message.List(slices.Compact(clients[reason]))))
	}
	return w
}
