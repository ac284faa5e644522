package rbac

import (
	"bytes"
	"flag"
	"os"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/kuberelay/kuberelay/auth/policy"
	"github.com/kuberelay/kuberelay/config"
)

var update = flag.Bool("update", false, "write testdata")

func configuration(t *testing.T) *config.Configuration {
	t.Helper()
	data, err := os.ReadFile("testdata/config.yaml")
	if err != nil {
		t.Fatal(err)
	}
	cfg, err := config.Parse(data, "config.yaml")
	if err != nil {
		t.Fatal(err)
	}
	return cfg
}

func TestRolesArePrintedAsTheyNeedToBe(t *testing.T) {
	cfg := configuration(t)
	for name, c := range map[string]struct {
		cluster     string
		constrained bool
	}{
		"prod-constrained": {"prod", true},
		"prod-legacy":      {"prod", false},
		"dev-constrained":  {"dev", true},
	} {
		t.Run(name, func(t *testing.T) {
			var documents [][]byte
			for _, r := range Roles(cfg, c.cluster, c.constrained) {
				to := SubjectOf("prober")
				if r.Credential != "" {
					to = SubjectOf("system:serviceaccount:kube-system:" + r.Credential)
				}
				text, err := r.Manifest(to)
				if err != nil {
					t.Fatal(err)
				}
				documents = append(documents, text)
			}
			got, path := bytes.Join(documents, []byte("---\n")), "testdata/"+name+".yaml"
			if *update {
				if err := os.WriteFile(path, got, 0o644); err != nil {
					t.Fatal(err)
				}
			}
			want, err := os.ReadFile(path)
			if err != nil {
				t.Fatal(err)
			}
			if d := cmp.Diff(string(want), string(got)); d != "" {
				t.Errorf("-want +got, written by -update:\n%s", d)
			}
		})
	}
}

// TestNoRoleAllowsEveryVerb is because "*" includes impersonate.
func TestNoRoleAllowsEveryVerb(t *testing.T) {
	cfg := configuration(t)
	for _, cluster := range []string{"prod", "dev"} {
		for _, constrained := range []bool{true, false} {
			for _, role := range Roles(cfg, cluster, constrained) {
				for namespace, rules := range role.rules {
					for _, rule := range rules {
						named := len(rule.Names) > 0
						for _, verb := range rule.Verbs {
							if verb == "*" || strings.HasPrefix(verb, "impersonate") && !strings.HasPrefix(verb, "impersonate-on:") && !named {
								t.Errorf("%s on %s in %q: %+v", role.name, cluster, namespace, rule)
							}
						}
					}
				}
			}
		}
	}
}

func TestOnlyClustersOfGrantsNeedACredential(t *testing.T) {
	cfg := &config.Configuration{Clusters: []config.Cluster{{Name: "a"}, {Name: "b"}}, Clients: []config.Client{
		{Name: "x", Grants: []config.Grant{{Cluster: "b", Credential: "c"}}},
	}}
	if got := ByCredential(cfg)["c"]; len(got) != 1 || got[0].Cluster != "b" || len(got[0].Whom) != 0 || len(got[0].Unconstrained) != 0 {
		t.Errorf("%+v, want cluster b with nobody to impersonate", got)
	}
	if got := ByCredential(cfg)["other"]; got != nil {
		t.Errorf("%+v, want none", got)
	}
}

func TestSubjects(t *testing.T) {
	for text, want := range map[string]Subject{
		"User:alice":                            {APIGroup: rbacGroup, Kind: "User", Name: "alice"},
		"user:https://issuer#alice":             {APIGroup: rbacGroup, Kind: "User", Name: "https://issuer#alice"},
		"Group:dev":                             {APIGroup: rbacGroup, Kind: "Group", Name: "dev"},
		"ServiceAccount:kube-system/relay":      {Kind: "ServiceAccount", Namespace: "kube-system", Name: "relay"},
		"User:system:serviceaccount:team:relay": {Kind: "ServiceAccount", Namespace: "team", Name: "relay"},
	} {
		if got, err := ParseSubject(text); err != nil || got != want {
			t.Errorf("%s: %+v, %v, want %+v", text, got, err, want)
		}
	}
	for _, text := range []string{"", "alice", "User:", "Group:", "ServiceAccount:relay", "ServiceAccount:/relay", "ServiceAccount:a/b/c", "ServiceAccount:a:b", "Robot:x"} {
		if got, err := ParseSubject(text); err == nil || !strings.Contains(err.Error(), "want User:NAME") {
			t.Errorf("%q: %+v, %v, want an error", text, got, err)
		}
	}
}

func TestABindingNamesItsUsers(t *testing.T) {
	text, err := Binding("b", "view", []string{"alice", "bob"})
	if err != nil || strings.Count(string(text), "kind: User") != 2 || !strings.Contains(string(text), "kind: ClusterRole\n  name: view") {
		t.Errorf("%s, %v", text, err)
	}
}

// The API server asks for second verbs as the impersonated user.
func TestOnlyACredentialThatActsItselfGetsSecondVerbs(t *testing.T) {
	for prefix, want := range map[string]int{"": 1, "impersonate-on:user-info:": 0} {
		rules := ruleSet{}
		if rules.allow(policy.Rule{Verbs: []string{"bind"}, APIGroups: []string{rbacGroup}, Resources: []string{"roles"}}, prefix); len(rules[""]) != want {
			t.Errorf("%q: %+v", prefix, rules)
		}
	}
}
