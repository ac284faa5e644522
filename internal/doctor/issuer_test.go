//go:build slow

package doctor

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/auth/identify"
	"github.com/kuberelay/kuberelay/internal/cred/secret"
	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
	"github.com/kuberelay/kuberelay/internal/testing/fakeissuer"
)

// withTeam returns the replacements that add an issuer and its client to the configuration.
func (f *folder) withTeam(i *fakeissuer.Issuer, url string) []string {
	return []string{"[bearer]", "[oidc]", "clients:\n", fmt.Sprintf(`issuers: [{name: corp, url: %q, caFile: %s, audience: kuberelay}]
clients:
- {name: idle, match: [{oidc: {issuer: corp, claims: {sub: idle}}}]}
- name: team
  match: [{oidc: {issuer: corp, claims: {org: example}}}]
  people: {prefix: "corp:"}
  grants:
  - {cluster: prod, credential: broker, policy: p, impersonate: {user: "{person}", groups: [staff], groupsFrom: {allow: ["team-*"]}}}
  - {cluster: prod, credential: broker, policy: p, onRequest: {maxFor: 1h, approvals: 0}}
`, url, write(f.t, f.path("issuer.crt"), string(i.Authority())))}
}

func TestIssuersAreExamined(t *testing.T) {
	i := fakeissuer.Start(t)
	f := newFolder(t, fakeapi.New(t, fakeapi.Options{}))
	for url, want := range map[string]string{
		i.URL:                 "ok 1 key for signatures",
		i.URL + "/":           `failed discovery: the issuer calls itself "` + i.URL + `"`,
		i.URL + "/realm":      "returned 404 Not Found correct the issuer's URL",
		"https://127.0.0.1:1": "connection refused check that the issuer is up",
	} {
		got := first(t, f.examine(f.withTeam(i, url)...), "keys")
		if text := fmt.Sprint(got.Verdict, " ", got.Text, " ", got.Do); !strings.Contains(text, want) || got.Of != "issuer "+url {
			t.Errorf("%s: %s, want %s", got.Of, text, want)
		}
	}
	team := f.withTeam(i, i.URL)
	write(t, f.path("issuer.crt"), string(fakeapi.NewCA(t).PEM))
	if got := first(t, f.examine(team...), "keys"); !strings.Contains(got.Do, "caFile") {
		t.Errorf("an unknown authority: %v", got)
	}
}

// The process may lack what the doctor has, such as HTTPS_PROXY.
func TestAnIssuerThatOnlyTheProcessCannotReach(t *testing.T) {
	f := newFolder(t, fakeapi.New(t, fakeapi.Options{}))
	f.run(admin.Status{Issuers: []admin.IssuerStatus{{URL: "https://a.test", Keys: 1}, {URL: "https://b.test", Error: "timeout"}}})
	if got := first(t, f.examine(), "issuers"); got.Verdict != Failed || !strings.Contains(got.Text, "https://b.test: its tokens are refused, because its keys cannot be fetched: timeout") {
		t.Errorf("%v, want a failure", got)
	}
}

func TestClockOfAnIssuer(t *testing.T) {
	for ahead, want := range map[time.Duration]Verdict{time.Second: OK, 2 * time.Minute: Warning, 6 * time.Minute: Failed, -2 * time.Minute: Warning} {
		if got := first(t, issuerFindings(identify.IssuerState{Keys: 1, Ahead: &ahead}), "clock"); got.Verdict != want {
			t.Errorf("%v ahead: %v, want %s", ahead, got, want)
		}
	}
}

func TestATokenIsExplained(t *testing.T) {
	i := fakeissuer.Start(t)
	f := newFolder(t, fakeapi.New(t, fakeapi.Options{}))
	type claims = map[string]any
	for _, c := range []struct {
		token   string
		replace []string
		want    string
	}{
		{i.IDToken(claims{"org": "example"}), nil, "ok identity: it is team/corp:1234, by oidc:" + i.URL + "#1234"},
		{i.IDToken(claims{"org": "example", "groups": []string{"team-a", "x"}}), nil, "ok grant: cluster prod, policy p: as user corp:1234, in staff, team-a"},
		{i.IDToken(claims{"org": "example"}), nil, "ok grant: cluster prod, policy p on request: as the user of credential broker"},
		{i.IDToken(claims{"org": "example"}), nil, "warning groups: the token has no groups in the claim groups"},
		{i.IDToken(claims{"org": "example"}), nil, "warning revocation: no running process"},
		{i.IDToken(claims{"org": "example", "groups": 7}), nil, "is a number, not a list of groups → correct groupsFrom.claim"},
		{i.IDToken(claims{"org": "other"}), nil, `no match fits the ID token, which has sub "1234", org "other" → add a client`},
		{i.IDToken(nil), nil, `no org → if the issuer gives that claim only at its userinfo endpoint, have it added to ID tokens (in oidc-provider: conformIdTokenClaims: false)`},
		{i.IDToken(claims{"sub": "idle"}), nil, "failed grant: client idle has no grant"},
		{i.IDToken(claims{"org": "example"}), []string{"[bearer]", "[bearer]"}, "failed listeners: no listener accepts it → add oidc"},
		{i.IDToken(nil), []string{"kind: Configuration", "kind: Other"}, "failed configuration"},
		{canary, nil, "failed identity: the bearer token is not valid → check it"},
	} {
		text := strings.NewReplacer(append(c.replace, f.withTeam(i, i.URL)...)...).Replace(folderConfig)
		file := write(t, f.path("config.yaml"), strings.ReplaceAll(text, "DIR", f.dir))
		var got string
		for _, one := range checked(t, Token(t.Context(), Options{File: file, Timeout: plenty}, secret.New(c.token))) {
			got += fmt.Sprintf("%s %s: %s → %s\n", one.Verdict, one.Check, one.Text, one.Do)
		}
		if !strings.Contains(got, c.want) || strings.Contains(got, fakeissuer.Canary) || strings.Contains(got, c.token[len(c.token)-20:]) {
			t.Errorf("found:\n%swant %s, and no token", got, c.want)
		}
	}
}
