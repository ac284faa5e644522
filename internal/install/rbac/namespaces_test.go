package rbac

import (
	"strings"
	"testing"

	"github.com/kuberelay/kuberelay/auth"
	"github.com/kuberelay/kuberelay/auth/policy"
	"github.com/kuberelay/kuberelay/config"
)

func TestPatternsAndListsOfNamespacesNeedTheClusterRole(t *testing.T) {
	cfg := &config.Configuration{
		Clusters:    []config.Cluster{{Name: "prod"}},
		Credentials: []auth.CredentialConfig{{Name: "broker"}},
		Policies: []policy.Config{{Name: "team", Rules: []policy.Rule{
			{Verbs: []string{"get"}, APIGroups: []string{""}, Resources: []string{"pods"}, Namespaces: []string{"team-a", "team-a-*"}},
		}}},
		Clients: []config.Client{{Name: "alice", Grants: []config.Grant{
			{Cluster: "prod", Credential: "broker", Policy: "team", Impersonate: auth.Impersonation{User: "alice"}, ListNamespaces: config.ListNamespacesAllowed},
		}}},
	}
	for constrained, wanted := range map[bool][]string{
		false: {"resources: [namespaces], verbs: [list, watch]"},
		true:  {"resources: [namespaces], verbs: [list, watch]", "resources: [pods], verbs: ['impersonate-on:user-info:get']", "RBAC has no patterns: the rules for team-a-* are"},
	} {
		manifest, err := Roles(cfg, "prod", constrained)[0].Manifest(SubjectOf("broker"))
		if err != nil || strings.Contains(string(manifest), "kind: Role\n") {
			t.Fatalf("got %v, or a Role in\n%s", err, manifest)
		}
		for _, want := range wanted {
			if !strings.Contains(string(manifest), want) {
				t.Errorf("%q is missing in\n%s", want, manifest)
			}
		}
	}
}
