package config

import (
	"os"
	"strings"
	"testing"

	"go.yaml.in/yaml/v3"

	"github.com/kuberelay/kuberelay/auth/policy"
)

func TestTheAdvisedRuleServesCommonClientsAndIsInAllExamples(t *testing.T) {
	pods := policy.Rule{Verbs: []string{"get"}, APIGroups: []string{""}, Resources: []string{"pods"}}
	c := Configuration{
		Policies: []policy.Config{{Name: "p", Rules: []policy.Rule{pods}}},
		Clients:  []Client{{Grants: []Grant{{Policy: "p"}}}},
	}
	_, advised, _ := strings.Cut(strings.Join(c.discoveryWarnings(), ""), "add the rule ")
	var rule policy.Rule
	if err := yaml.Unmarshal([]byte(advised), &rule); err != nil {
		t.Fatal(err)
	}
	p, err := policy.Compile(policy.Config{Name: "p", Rules: []policy.Rule{rule}})
	if err != nil {
		t.Fatal(err)
	}
	for path, want := range map[string]bool{"/version/": true, "/apis/": true, "/healthz": true, "/readyz": true, "/metrics": false} {
		if p.AllowsPath(path) != want {
			t.Errorf("%s: want allowed=%t by %s", path, want, advised)
		}
	}
	for _, file := range []string{
		"internal/install/setup/config.yaml.tmpl", "deploy/config.yaml.example", "docs/clients.md", "docs/concepts.md", "docs/policies.md",
	} {
		text, err := os.ReadFile("../" + file)
		if err != nil {
			t.Fatal(err)
		}
		for line := range strings.Lines(string(text)) {
			if strings.Contains(line, "/openapi/*") && !strings.Contains(line, advised) {
				t.Errorf("%s has another rule: %s", file, line)
			}
		}
	}
}
