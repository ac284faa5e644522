package rbac

import (
	"strings"
	"testing"

	"github.com/kuberelay/kuberelay/auth"
)

// TestPeopleHaveNoNamesInARole, because only the issuer knows them; groups have, where they
// are spelled out.
func TestPeopleHaveNoNamesInARole(t *testing.T) {
	cfg := configuration(t)
	c := &cfg.Clients[0]
	c.AllowImpersonation = auth.AllowedImpersonation{}
	c.Grants = c.Grants[:1]
	c.Grants[0].Impersonate = auth.Impersonation{User: "{person}", Groups: []string{"staff"}, GroupsFrom: &auth.GroupsFrom{Prefix: "corp:", Allow: []string{"sre"}}}
	cfg.Clients = cfg.Clients[:1]
	role := func() string {
		t.Helper()
		for _, r := range Roles(cfg, c.Grants[0].Cluster, true) {
			if r.Credential == c.Grants[0].Credential {
				text, err := r.Manifest(SubjectOf("system:serviceaccount:kube-system:kuberelay"))
				if err != nil {
					t.Fatal(err)
				}
				return string(text)
			}
		}
		t.Fatal("no role")
		return ""
	}
	text := role()
	users := rulesOf(text, "users")
	groups := rulesOf(text, "groups")
	if len(users) != 1 || strings.Contains(users[0], "resourceNames") {
		t.Errorf("users: %q", users)
	}
	if len(groups) != 1 || !strings.Contains(groups[0], "staff") || !strings.Contains(groups[0], "corp:sre") {
		t.Errorf("groups: %q", groups)
	}
	if !strings.Contains(text, "any user or group, because people's names are not") {
		t.Errorf("no comment about it:\n%s", text)
	}
	c.Grants[0].Impersonate.GroupsFrom.Allow = []string{"team-*"}
	if groups := strings.Join(rulesOf(role(), "groups"), ""); !strings.Contains(groups, "resources: [groups], verbs") {
		t.Errorf("groups by a pattern: %s", groups)
	}
}

// rulesOf returns the rules of a manifest, a line each, that are about a resource.
func rulesOf(manifest, resource string) (rules []string) {
	for rule := range strings.Lines(manifest) {
		if strings.Contains(rule, "resources: ["+resource+"]") {
			rules = append(rules, rule)
		}
	}
	return rules
}

func TestRolesWarnIfTheyMakeAnAdministrator(t *testing.T) {
	pattern := &auth.GroupsFrom{Allow: []string{"team-*"}}
	for name, c := range map[string]struct {
		as          auth.Impersonation
		constrained bool
		want        string
	}{
		"a pattern":              {auth.Impersonation{User: "{person}", GroupsFrom: pattern}, false, "any group, system:masters included"},
		"a pattern, constrained": {auth.Impersonation{User: "{person}", GroupsFrom: pattern}, true, "control plane included (only for requests that"},
		"groups, constrained":    {auth.Impersonation{User: "a", GroupsFrom: pattern}, true, "groups of administrators (only for"},
		"people":                 {auth.Impersonation{User: "{person}"}, false, "any user, administrators and the control plane included"},
		"the group, constrained": {auth.Impersonation{User: "a", Groups: []string{"system:masters"}}, true, "the group system:masters"},
		"names":                  {auth.Impersonation{User: "a", Groups: []string{"dev"}}, false, ""},
	} {
		cfg := configuration(t)
		cfg.Clients = cfg.Clients[:1]
		client := &cfg.Clients[0]
		client.AllowImpersonation, client.Grants = auth.AllowedImpersonation{}, client.Grants[:1]
		client.Grants[0].Impersonate = c.as
		role := Roles(cfg, client.Grants[0].Cluster, c.constrained)[0]
		text, err := role.Manifest(SubjectOf("relay"))
		if err != nil {
			t.Fatal(err)
		}
		warns := c.want != ""
		if !strings.Contains(role.Warning, c.want) || strings.Contains(role.Warning, "To prevent that") != warns || strings.Contains(string(text), "can become an administrator") != warns {
			t.Errorf("%s: %q\n%s", name, role.Warning, text)
		}
	}
}
