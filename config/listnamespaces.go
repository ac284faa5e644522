package config

import (
	"fmt"
	"slices"

	"github.com/kuberelay/kuberelay/auth/policy"
)

// NamespaceListing says whether a grant lets its client list the namespaces that its policy names.
type NamespaceListing string

// The values of [Grant.ListNamespaces].
const (
	ListNamespacesByRules NamespaceListing = "byRules"
	ListNamespacesAllowed NamespaceListing = "allowed"
)

func (l NamespaceListing) validate() error {
	if l == "" || l == ListNamespacesByRules || l == ListNamespacesAllowed {
		return nil
	}
	return fmt.Errorf("unknown value %q: want %s or %s", shorten(string(l)), ListNamespacesAllowed, ListNamespacesByRules)
}

// Apply returns p, extended to list its namespaces if l is [ListNamespacesAllowed].
func (l NamespaceListing) Apply(p *policy.Policy) *policy.Policy {
	if l == ListNamespacesAllowed {
		return p.WithNamespaceList()
	}
	return p
}

// listsNamespaces reports whether one of the clients has a grant with the policy and with
// listNamespaces: allowed.
func listsNamespaces(clients []Client, policyName string) bool {
	return slices.ContainsFunc(clients, func(c Client) bool {
		return slices.ContainsFunc(c.Grants, func(g Grant) bool {
			return g.Policy == policyName && g.ListNamespaces == ListNamespacesAllowed
		})
	})
}
