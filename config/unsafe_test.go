package config

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/kuberelay/kuberelay/internal/text/strictyaml"
)

const safeFile = `apiVersion: kuberelay/v1alpha1
kind: Configuration
clusters: [{name: prod, kubeconfig: {path: /k, context: prod}}]
credentials: [{name: own, kubeconfig: {path: /k, context: ann}}]
policies: [{name: p, rules: [{verbs: [get], nonResourceURLs: ["*"]}]}]
issuers: [{name: corp, url: "https://login.example.org", audience: k}]
clients:
- name: ci
  match:
  - oidc: {issuer: corp, audience: ci, value: job, claims: {a: b}, patterns: {c: "d*"}}
  - oidc: {issuer: "https://token.actions.githubusercontent.com", audience: k, claim: repository, value: example/shop}
  grants: [{cluster: prod, credential: own, policy: p, impersonate: {user: ci}}]
- {name: ann, match: [{uid: 1000}], grants: [{cluster: prod, credential: own, policy: p}]}
listeners:
- {name: l, address: "127.0.0.1:1", mode: shared, identify: [certificate], tls: {certFile: /c, keyFile: /k, clientCAFile: /a, clientCRLFile: /r}}
gossip: {bindAddress: 127.0.0.1, secretKeyFiles: [/g], allowedCIDRs: [127.0.0.0/8]}
`

func TestAnEmptyUserIsSafeWithTheClientsOwnToken(t *testing.T) {
	cfg, err := Parse([]byte(`apiVersion: kuberelay/v1alpha1
kind: Configuration
clusters: [{name: prod, kubeconfig: {path: /k}}]
credentials: [{name: own, caller: true}]
policies: [{name: p, rules: [{verbs: [get], nonResourceURLs: [/version]}]}]
clients:
- name: ann
  match: [{oidc: {issuer: "https://login.example.org", audience: k, claim: sub, value: ann}}]
  grants: [{cluster: prod, credential: own, policy: p, impersonate: {user: ""}}]
listeners: [{name: l, address: "127.0.0.1:1", mode: shared, identify: [oidc], tls: {certFile: /c, keyFile: /k}}]
`), "f")
	if err != nil {
		t.Fatal(err)
	}
	if len(cfg.UnsafeSettings) > 0 || cfg.Clients[0].Grants[0].Refused {
		t.Errorf("the grant is refused: %v", cfg.UnsafeSettings)
	}
}

func TestUnsafeSettingsLoadAndRefuseOnlyWhatDependsOnThem(t *testing.T) {
	const match = "10 clients[0].match[0].oidc."
	for name, c := range map[string]struct{ before, after, unsafe, refused string }{
		"a file without empty values is safe":    {"", "", "", ""},
		"an empty impersonate means none":        {"{user: ci}", "{}", "", ""},
		"an empty user refuses its grant":        {"user: ci", `user: ""`, "12 clients[0].grants[0].impersonate.user", "grant of ci"},
		"an empty context refuses direct grants": {"context: ann", `context: ""`, "4 credentials[0].kubeconfig.context", "grant of ann"},
		"an empty value refuses its match":       {"value: job", `value: ""`, match + "value", "match 0"},
		"so does an empty audience":              {"audience: ci", `audience: ""`, match + "audience", "match 0"},
		"so do empty claims":                     {"{a: b}", "{}", match + "claims", "match 0"},
		"so do empty patterns":                   {`{c: "d*"}`, "{}", match + "patterns", "match 0"},
		"a match admits strangers":               {"claim: repository", "claim: ref", "11 clients[0].match[1].oidc", ""},
		"a cluster's context is only reported":   {"context: prod", `context: ""`, "3 clusters[0].kubeconfig.context", ""},
		"so is a CRL":                            {"clientCRLFile: /r", `clientCRLFile: ""`, "15 listeners[0].tls.clientCRLFile", ""},
		"so are the networks of peers":           {"[127.0.0.0/8]", "[]", "16 gossip.allowedCIDRs", ""},
		"so are the recipients of recordings":    {"gossip:", "recording: {directory: /d, recipients: []}\ngossip:", "16 recording.recipients", ""},
	} {
		t.Run(name, func(t *testing.T) {
			cfg, err := Parse([]byte(replace(t, c.before, c.after)(safeFile)), "f")
			if err != nil {
				t.Fatal(err)
			}
			var unsafe, refused []string
			for _, err := range cfg.UnsafeSettings {
				p, _ := errors.AsType[*strictyaml.Problem](err)
				unsafe = append(unsafe, fmt.Sprint(p.Line, " ", p.Path))
			}
			for _, client := range cfg.Clients {
				if client.Grants[0].Refused {
					refused = append(refused, "grant of "+client.Name)
				}
			}
			for i, m := range cfg.Identities()[0].Match {
				if m.OIDC.Refused {
					refused = append(refused, fmt.Sprint("match ", i))
				}
			}
			got := []string{strings.Join(unsafe, ", "), strings.Join(refused, ", ")}
			if diff := cmp.Diff([]string{c.unsafe, c.refused}, got); diff != "" {
				t.Errorf("unsafe and refused (-want +got):\n%s", diff)
			}
		})
	}
}

func TestAnUnusableCredentialHidesNoUnsafeSetting(t *testing.T) {
	directory, file := installed(t, func(text string) string {
		return replace(t, "clients:\n", "clients:\n- {name: x, match: [{uid: 4321}], "+
			`grants: [{cluster: prod, credential: prod-broker, policy: read-only, impersonate: {user: ""}}]}`+"\n")(text)
	})
	write(t, directory+"prod.token", "")
	cfg, err := LoadLenient(file)
	if err != nil {
		t.Fatal(err)
	}
	if len(cfg.UnusableCredentials) == 0 || len(cfg.UnsafeSettings) != 1 || !cfg.Clients[0].Grants[0].Refused {
		t.Errorf("unusable %v and unsafe %v, want both, and a refused grant", cfg.UnusableCredentials, cfg.UnsafeSettings)
	}
}

// Hosts compare the hash, so its input is a format: marking a match or grant as refused must not change it.
func TestRefusalsDoNotChangeTheHash(t *testing.T) {
	hash := func(changes ...string) string {
		cfg, err := Parse([]byte(strings.NewReplacer(changes...).Replace(safeFile)), "f")
		if err != nil {
			t.Fatal(err)
		}
		return cfg.Hash()
	}
	if empty, omitted := hash("user: ci", `user: ""`, "value: job", `value: ""`), hash("user: ci", "", "value: job, ", ""); empty != omitted {
		t.Errorf("the hash is %s with empty fields, and %s without them", empty, omitted)
	}
}
