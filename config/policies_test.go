package config

import (
	"strings"
	"testing"

	"github.com/kuberelay/kuberelay/auth"
	"github.com/kuberelay/kuberelay/auth/policy"
)

func TestWarningsOfRulesThatAreNotWhatTheySeem(t *testing.T) {
	rule := func(verbs, resources string, except ...string) policy.Rule {
		r := policy.Rule{Verbs: strings.Fields(verbs), APIGroups: []string{"*"}, Resources: strings.Fields(resources)}
		if len(except) > 0 {
			r.Except = []policy.Exception{{Verbs: except}}
		}
		return r
	}
	for name, c := range map[string]struct {
		user  string
		rules []policy.Rule
		want  string
	}{
		"writes as the credential":     {"", []policy.Rule{rule("get", "*"), rule("create", "pods")}, `policy "p", rules[1]: allows writes as the user of credential "c"`},
		"writes as a user":             {"alice", []policy.Rule{rule("create", "pods")}, ""},
		"everything as the credential": {"", []policy.Rule{rule("*", "*")}, ""},
		"a shell as the credential":    {"", []policy.Rule{rule("create", "pods/exec")}, ""},
		"approval without approve":     {"alice", []policy.Rule{rule("update", "certificatesigningrequests/approval")}, "approves no certificate"},
		"approval with approve":        {"alice", []policy.Rule{rule("update", "certificatesigningrequests/approval"), rule("approve", "signers")}, ""},
		"proxy without get":            {"alice", []policy.Rule{rule("create", "pods/proxy")}, "allows only POST"},
		"proxy with get":               {"alice", []policy.Rule{rule("create", "pods/proxy"), rule("get", "pods/*")}, ""},
		"get without list":             {"alice", []policy.Rule{rule("*", "*", "get")}, "excepts get, but list does the same"},
		"all ways to delete":           {"alice", []policy.Rule{rule("*", "*", "delete", "deletecollection")}, ""},
	} {
		cfg := Configuration{
			Policies: []policy.Config{{Name: "p", Rules: c.rules}},
			Clients:  []Client{{Grants: []Grant{{Policy: "p", Credential: "c", Impersonate: auth.Impersonation{User: c.user}}}}},
		}
		if got := strings.Join(cfg.index().policyWarnings(), "\n"); !strings.Contains(got, c.want) || (got == "") != (c.want == "") {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}

func TestASingularExceptionBesideACustomGroupGetsAWarning(t *testing.T) {
	for name, c := range map[string]struct {
		groups         []string // of the exception
		resource, want string
	}{
		"a singular":                     {nil, "secret", "did you mean secrets?"},
		"a singular with a subresource":  {nil, "pod/exec", "did you mean pods?"},
		"a singular in all groups":       {[]string{"*"}, "networkpolicy", "did you mean networkpolicies?"},
		"a plural":                       {nil, "secrets", ""},
		"a custom resource":              {nil, "widgets", ""},
		"a singular of another group":    {nil, "deployment", ""},
		"a singular in the custom group": {[]string{"example.org"}, "secret", ""},
	} {
		spec := policy.Config{Name: "p", Rules: []policy.Rule{{
			Verbs: []string{"get"}, APIGroups: []string{"", "networking.k8s.io", "example.org"}, Resources: []string{"*"},
			Except: []policy.Exception{{APIGroups: c.groups, Resources: []string{c.resource}}},
		}}}
		if _, err := policy.Compile(spec); err != nil {
			t.Errorf("%s is rejected: %v", name, err)
		}
		cfg := Configuration{Policies: []policy.Config{spec}}
		if got := strings.Join(cfg.index().policyWarnings(), "\n"); !strings.Contains(got, c.want) || (got == "") != (c.want == "") {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
	}
}
