package config

import (
	"strings"
	"testing"

	"github.com/kuberelay/kuberelay/auth/policy"
)

func TestListNamespacesIsChecked(t *testing.T) {
	if err := NamespaceListing("true").validate(); err == nil || !strings.Contains(err.Error(), "want allowed or byRules") {
		t.Errorf("got %v for the value true", err)
	}
	pods := policy.Config{Name: "pods", Rules: []policy.Rule{{Verbs: []string{"get"}, APIGroups: []string{""}, Resources: []string{"pods"}}}}
	compiled, err := policy.Compile(pods)
	if err != nil {
		t.Fatal(err)
	}
	for listing, want := range map[NamespaceListing]bool{"": false, ListNamespacesByRules: false, ListNamespacesAllowed: true} {
		c := Configuration{Policies: []policy.Config{pods}, Clients: []Client{{Grants: []Grant{{Policy: "pods", ListNamespaces: listing}}}}}
		warned := strings.Contains(strings.Join(c.index().policyWarnings(), "\n"), `policy "pods" names no namespace`)
		if listing.validate() != nil || listing.Apply(compiled).HasNamespaceList() != want || warned != want {
			t.Errorf("%q: want it valid, and both the list and the warning to be %t", listing, want)
		}
	}
}
