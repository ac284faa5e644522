package config

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/auth"
	"github.com/kuberelay/kuberelay/auth/policy"
)

func TestWarningsNameWhatWillNotWork(t *testing.T) {
	pods := func(verb string) policy.Rule {
		return policy.Rule{Verbs: []string{verb}, APIGroups: []string{""}, Resources: []string{"pods"}}
	}
	paths := func(all ...string) policy.Rule { return policy.Rule{Verbs: []string{"get"}, NonResourceURLs: all} }
	ordinary, onRequest := Grant{Cluster: "prod", Policy: "p"}, Grant{Cluster: "prod", Policy: "p", OnRequest: &OnRequest{}}
	as := func(user auth.Impersonation) []Grant { return []Grant{{Cluster: "prod", Impersonate: user}} }
	for name, c := range map[string]struct {
		rules  []policy.Rule
		grants []Grant
		about  string
		want   bool
	}{
		"a policy like a Role":           {[]policy.Rule{pods("get")}, []Grant{ordinary}, `policy "p" does not allow discovery (/api, /apis)`, true},
		"only the paths below":           {[]policy.Rule{pods("get"), paths("/api/*", "/apis")}, []Grant{ordinary}, "discovery (/api)", true},
		"writes without OpenAPI":         {[]policy.Rule{pods("patch"), paths("/api", "/apis")}, []Grant{ordinary}, "discovery (/openapi/v3)", true},
		"reads with discovery":           {[]policy.Rule{pods("get"), paths("/api", "/apis")}, []Grant{ordinary}, "discovery", false},
		"a policy for metrics":           {[]policy.Rule{paths("/metrics")}, []Grant{ordinary}, "discovery", false},
		"a grant on request alone":       {[]policy.Rule{pods("get")}, []Grant{onRequest}, "discovery", true},
		"one beside an ordinary grant":   {[]policy.Rule{pods("get")}, []Grant{onRequest, {Cluster: "prod", Policy: "other"}}, "discovery", false},
		"an extra without a domain":      {nil, as(auth.Impersonation{User: "ann", Extra: map[string][]string{"a": {"b"}}}), `1.36 refuses the extra "a"`, true},
		"an extra with a domain":         {nil, as(auth.Impersonation{User: "ann", Extra: map[string][]string{"example.org/a": {"b"}}}), "1.36", false},
		"a user in typographic quotes":   {nil, as(auth.Impersonation{User: "\u201cann\u201d"}), "clients[0].grants[0].impersonate.user has a typographic quote", true},
		"a user with an accented letter": {nil, as(auth.Impersonation{User: "zo\u00eb"}), "U+", false},
	} {
		cfg := Configuration{Policies: []policy.Config{{Name: "p", Rules: c.rules}}, Clients: []Client{{Name: "ann", Grants: c.grants}}}
		all := cfg.Warnings(time.Time{})
		if got := slices.ContainsFunc(all, func(w string) bool { return strings.Contains(w, c.about) }); got != c.want {
			t.Errorf("%s: got %q; a warning with %q is wanted: %t", name, all, c.about, c.want)
		}
	}
}

func TestAProblemOfAValueNamesItsPastedCharacter(t *testing.T) {
	_, err := Parse([]byte("apiVersion: \u201ckuberelay/v1alpha1\u201d\n"), "config.yaml")
	if err == nil || !strings.Contains(err.Error(), "line 1, column 13 has a typographic quote") {
		t.Errorf("got %v", err)
	}
}
