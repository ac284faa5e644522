package config

import (
	"fmt"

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

// listingPolicies returns the names of the policies that the clients have in a grant with
// listNamespaces: allowed.
func listingPolicies(clients []Client) map[string]bool {
	policies := map[string]bool{}
	for i := range clients {
		for _, g := range clients[i].Grants {
			if g.ListNamespaces == ListNamespacesAllowed {
				policies[g.Policy] = true
			}
		}
	}
	return policies
}
