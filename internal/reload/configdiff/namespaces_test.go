package configdiff

import (
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/kuberelay/kuberelay/auth/policy"
	"github.com/kuberelay/kuberelay/config"
)

func TestAReloadComparesPatternsAndListsOfNamespaces(t *testing.T) {
	with := func(listing config.NamespaceListing, namespace string) *config.Configuration {
		return &config.Configuration{
			Policies: []policy.Config{{Name: "team", Rules: []policy.Rule{{Verbs: []string{"get"}, APIGroups: []string{""}, Resources: []string{"pods"}, Namespaces: []string{namespace}}}}},
			Clients:  []config.Client{{Name: "alice", Grants: []config.Grant{{Cluster: "prod", Policy: "team", ListNamespaces: listing}}}},
		}
	}
	narrow, wide := with("", "team-a-web"), with(config.ListNamespacesAllowed, "team-a-*")
	for may, got := range map[string][]string{"may now": sentencesAbout(narrow, wide), "may no longer": sentencesAbout(wide, narrow)} {
		want := []string{
			"alice: " + may + " get pods in namespace team-a-* at cluster prod (rules[0] of policy team)",
			"alice: " + may + " list the namespaces team-a-* at cluster prod (listNamespaces)",
		}
		if d := cmp.Diff(want, got); d != "" {
			t.Error(d)
		}
	}
}
