//go:build slow

package doctor

import (
	"strings"
	"testing"

	"github.com/kuberelay/kuberelay/internal/install/rbac"
	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
)

// TestConstrainedImpersonationIsEnough uses a cluster that allows the verbs of
// constrained impersonation (KEP-5284) instead of the verb impersonate, or some
// of both.
func TestConstrainedImpersonationIsEnough(t *testing.T) {
	const (
		alice   = "impersonate: {user: alice, groups: [dev]}"
		account = `impersonate: {user: "system:serviceaccount:team:deploy"}`
		node    = `impersonate: {user: "system:node:worker-1"}`
		listing = `{"kind":"SelfSubjectRulesReview","status":{"resourceRules":[{"verbs":["create"]},{"verbs":["impersonate-on:user-info:create","impersonate-on:serviceaccount:create","impersonate-on:arbitrary-node:create"]}],` +
			`"nonResourceRules":[{"verbs":["impersonate-on:user-info:get","impersonate-on:serviceaccount:get","impersonate-on:arbitrary-node:get"]}]}}`
		noGet   = `{"kind":"SelfSubjectRulesReview","status":{"resourceRules":[{"verbs":["impersonate-on:user-info:create"]}]}}`
		nothing = `{"kind":"SelfSubjectRulesReview","status":{"resourceRules":[{"verbs":["create"]}]}}`
	)
	narrow := func(a rbac.Attributes) bool { return a.Verb != "impersonate" && a.Group == "authentication.k8s.io" }
	for name, c := range map[string]struct {
		as      string
		allows  func(rbac.Attributes) bool
		rules   string
		verdict Verdict
		text    string
	}{
		"a user and a group": {alice, narrow, listing, OK, "limited to the verbs of its impersonate-on:… rules: group dev, user alice"},
		"a service account": {account, func(a rbac.Attributes) bool {
			return narrow(a) && a.Verb == "impersonate:serviceaccount" && a.Namespace == "team"
		}, listing, OK, "limited to the verbs"},
		"a node":                        {node, func(a rbac.Attributes) bool { return narrow(a) && a.Resource == "nodes" && a.Name == "worker-1" }, listing, OK, "limited to the verbs"},
		"no rule says for which verb":   {alice, narrow, nothing, Warning, "no rule in the namespace default allows impersonate-on:user-info:create, impersonate-on:user-info:get"},
		"the policy needs another verb": {alice, narrow, noGet, Warning, "no rule in the namespace default allows impersonate-on:user-info:get"},
		"the user is denied": {alice, func(a rbac.Attributes) bool { return narrow(a) && a.Resource != "users" }, listing, Failed,
			"does not let it impersonate group dev, which alice needs"},
		"the user by one way and the group by the other": {alice, func(a rbac.Attributes) bool { return narrow(a) == (a.Resource == "groups") }, listing, Failed,
			"does not let it impersonate group dev, which alice needs"},
		"a service account with groups that only the verb impersonate allows": {`impersonate: {user: "system:serviceaccount:team:deploy", groups: [dev]}`, narrow, listing, Failed,
			"does not let it impersonate group dev"},
	} {
		t.Run(name, func(t *testing.T) {
			s, f := brokered(t, &reviews{allows: c.allows})
			s.Handle("POST /apis/authorization.k8s.io/v1/selfsubjectrulesreviews", fakeapi.Text(201, c.rules))
			if got := first(t, f.examine(alice, c.as), "impersonation"); got.Verdict != c.verdict || !strings.Contains(got.Text, c.text) {
				t.Errorf("%+v, want %s with %q", got, c.verdict, c.text)
			}
		})
	}
}
