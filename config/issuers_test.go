package config

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
)

// withIssuers parses a configuration that begins, in line 3, with issuers and clients.
func withIssuers(text string) (*Configuration, error) {
	return Parse([]byte("apiVersion: kuberelay/v1alpha1\nkind: Configuration"+text+`
clusters: [{name: prod, kubeconfig: {path: /k}}]
credentials: [{name: prod, tokenFile: /t}]
policies: [{name: p, rules: [{verbs: [get], nonResourceURLs: ["*"]}]}]
listeners: [{name: l, address: "127.0.0.1:1", mode: shared, cluster: prod, identify: [oidc], tls: {certFile: /c, keyFile: /k}}]
`), "f")
}

func TestProblemsOfIssuersHaveTheirLines(t *testing.T) {
	_, err := withIssuers(`
issuers:
- {name: github, url: "https://token.actions.githubusercontent.com", audience: k}
- name: github
  url: login.example.org
  caFile: ca.pem
clients:
- name: a
  people: {claim: ".user"}
  match:
  - oidc: {issuer: gitlab, value: x}
  - oidc:
      issuer: github
      claims:
        a: b
        realm_access..roles: x
      patterns:
        a: b
        ref: "v[0-9]"
  grants: [{cluster: prod, credential: prod, policy: p, impersonate: {user: "{person}", groupsFrom: {claim: "roles[]", allow: [a]}}}]`)
	var got []string
	for line := range strings.Lines(fmt.Sprint(err)) {
		got = append(got, strings.Join(strings.Fields(line)[:2], " "))
	}
	if diff := cmp.Diff([]string{
		"f:5: issuers[1].name:", "f:5: issuers[1].audience:", "f:6: issuers[1].url:", "f:7: issuers[1].caFile:",
		"f:10: clients[0].people.claim:", "f:12: clients[0].match[0].oidc.issuer:",
		`f:17: clients[0].match[1].oidc.claims["realm_access..roles"]:`, "f:20: clients[0].match[1].oidc.patterns.ref:",
		"f:21: clients[0].grants[0].impersonate.groupsFrom.claim:",
	}, got); diff != "" {
		t.Errorf("(-want +got):\n%s\n%v", diff, err)
	}
}

func TestWarningsAboutIssuers(t *testing.T) {
	const match = `  - oidc: {issuer: "https://token.actions.githubusercontent.com", audience: k, claim: %s, value: %s}` + "\n"
	c, err := withIssuers("\nissuers: [{name: corp, url: \"https://login.example.org\", audience: k}]\nclients:\n- name: ci\n  match:\n" +
		fmt.Sprintf(match, "repository", "example/shop") + strings.Repeat(fmt.Sprintf(match, "repository", "example/*"), 12))
	if err != nil {
		t.Fatal(err)
	}
	got := strings.Join(c.Warnings(time.Now()), "\n")
	for _, want := range []string{`client "ci", match[1]: the * in`, "2 more warnings about oidc matches", `issuer "corp" is not used`} {
		if !strings.Contains(got, want) || strings.Contains(got, "match[0]") {
			t.Errorf("warnings:\n%s\nwant %s", got, want)
		}
	}
	before := c.Hash()
	if c.Issuers[0].AnyTokenType = true; c.Hash() == before {
		t.Error("hosts whose issuers differ have the same hash")
	}
}

func TestPeopleOfOneIssuerUnderTwoNamesNeedNoPrefixes(t *testing.T) {
	const client = `
- {name: %[1]s, people: {}, match: [{oidc: {issuer: %[1]s, claims: {groups: %[1]s}}}], grants: [{cluster: prod, credential: prod, policy: p, impersonate: {user: "{person}"}}]}`
	for url, valid := range map[string]bool{"https://a.test": true, "https://b.test": false} {
		_, err := withIssuers(fmt.Sprintf("\nissuers: [{name: a, url: \"https://a.test\", audience: k}, {name: b, url: %q, audience: k}]\nclients:", url) +
			fmt.Sprintf(client, "a") + fmt.Sprintf(client, "b"))
		if (err == nil) != valid {
			t.Errorf("with %s: %v, want valid: %t", url, err, valid)
		}
	}
}
