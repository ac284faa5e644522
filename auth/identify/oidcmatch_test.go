package identify

import (
	"fmt"
	"strings"
	"testing"
)

const (
	github = "https://token.actions.githubusercontent.com"
	gitlab = "https://gitlab.com"
	own    = "https://login.example.org"
)

// problemOf returns what is wrong with a client of the issuer corp; "" if nothing is.
func problemOf(issuer IssuerConfig, client Client) string {
	issuer.Name, issuer.Audience = "corp", "kuberelay"
	if _, err := NewDirectory([]Client{client}, Options{Issuers: []IssuerConfig{issuer}}); err != nil {
		return err.Error()
	}
	return ""
}

func TestMalformedMatchesAreRefused(t *testing.T) {
	for want, m := range map[string]OIDCMatch{
		`oidc.issuer: there is no issuer "crop": name one of issuers (corp)`: {Issuer: "crop", Value: "x"},
		`oidc.caFile: is only for an issuer that is given by its URL`:        {Issuer: "corp", CAFile: "/ca", Value: "x"},
		`oidc.value: is empty: say what the token's claims must be`:          {Issuer: "corp", Claims: &ClaimValues{}},
		`oidc.value: is empty: enter the value that the claim ref`:           {Issuer: "corp", Claim: "ref", Claims: &ClaimValues{"a": "b"}},
		`oidc.claims.ref: is empty`:                                          {Issuer: "corp", Claims: &ClaimValues{"ref": ""}},
		`oidc.claims["a..b"]: "a..b" is not a claim's name`:                  {Issuer: "corp", Claims: &ClaimValues{"a..b": "x"}},
		`oidc.claims["$.a"]: "$.a" is not`:                                   {Issuer: "corp", Claims: &ClaimValues{"$.a": "x"}},
		`oidc.claim: "roles[0]" is not`:                                      {Issuer: "corp", Claim: "roles[0]", Value: "x"},
		`oidc.patterns.ref: "^main" has ^ like a regular expression`:         {Issuer: "corp", Patterns: &ClaimValues{"ref": "^main"}},
		`oidc.claims.ref: the * in "v*" is taken literally`:                  {Issuer: "corp", Claims: &ClaimValues{"ref": "v*"}},
		`oidc.list: must be false`:                                           {Issuer: "corp", Claims: &ClaimValues{"email": "a"}, List: true},
	} {
		if got := problemOf(IssuerConfig{URL: own}, single("c", Match{OIDC: &m})); !strings.HasPrefix(got, "clients[0].match[0]."+want) || strings.Contains(got, "\n") {
			t.Errorf("%s, want only %s", got, want)
		}
	}
	for want, issuer := range map[string]IssuerConfig{
		`url: "http://a": must be a URL that begins with https://`: {URL: "http://a"},
		`url: "https://u:xxxxx@a": must not have a user`:           {URL: "https://u:canary@a"},
		`caFile: cannot be read`:                                   {URL: own, CAFile: "/nonexistent"},
		`authorizedParties[1]: is empty`:                           {URL: own, AuthorizedParties: []string{"a", ""}},
		`managedClaims[0]: "a." is not`:                            {URL: own, ManagedClaims: []string{"a."}},
	} {
		if got := problemOf(issuer, single("c", of("sub", "x"))); !strings.HasPrefix(got, "issuers[0]."+want) || strings.Contains(got, "\n") {
			t.Errorf("%s, want only %s", got, want)
		}
	}
}

func TestMatchesThatAdmitStrangersAreRefused(t *testing.T) {
	for _, c := range []struct {
		issuer    string
		match     []string
		strangers bool
	}{
		{github, []string{"ref", "refs/heads/main"}, true},
		{github, []string{"ref", "refs/heads/main", "repository", "example/shop"}, false},
		{github, []string{"repository", "example/*"}, false},
		{github, []string{"repository", "example*"}, true},
		{github, []string{"repository", "*/shop"}, true},
		{github, []string{"repository_owner_id", "65"}, false},
		{github, []string{"repository_owner_id", "65*"}, true},
		{github, []string{"job_workflow_ref", "example/flows/.github/workflows/deploy.yml@refs/heads/main"}, true},
		{github, []string{"actor", "ann"}, true},
		{github, []string{"sub", "repo:example/shop:*"}, false},
		{github, []string{"sub", "repo:example@65/shop@74:ref:refs/heads/main"}, false},
		{github, []string{"sub", "repository_owner:example:*"}, false},
		{github, []string{"sub", "environment:production%3Aeastus:repository_owner:example"}, false},
		{github, []string{"sub", "environment:*:repository_owner:example"}, true},
		{github, []string{"sub", "environment:repository_owner:ref:main"}, true},
		{github, []string{"sub", "repo:example*"}, true},
		{github, []string{"sub", "repo:*:ref:refs/heads/main"}, true},
		{github, []string{"sub", "environment:production"}, true},
		{github + "/an-enterprise", []string{"ref", "refs/heads/main"}, false},
		{gitlab, []string{"ref", "main", "ref_protected", "true"}, true},
		{gitlab, []string{"namespace_path", "example"}, false},
		{gitlab, []string{"namespace_path", "example*"}, true},
		{gitlab, []string{"sub", "project_path:example/*"}, false},
		{"https://gitlab.example.org", []string{"ref", "main"}, false},
		{google, []string{"email", "*@example.org"}, true},
		{google, []string{"email_verified", "true"}, true},
		{google, []string{"hd", "*"}, true},
		{google, []string{"hd", "example.org"}, false},
		{google, []string{"email", "ann@example.org"}, false},
		{google, []string{"email", "*@shop.iam.gserviceaccount.com"}, false},
		{google, []string{"email", "deploy@*.iam.gserviceaccount.com"}, true},
	} {
		got := problemOf(IssuerConfig{URL: c.issuer}, single("c", of(c.match...)))
		if strings.Contains(got, "admits strangers") != c.strangers || !c.strangers && got != "" {
			t.Errorf("%q at %s: %q, want strangers: %t", c.match, c.issuer, got, c.strangers)
		}
	}
}

func TestClaimsThatPeopleChooseMustBeManaged(t *testing.T) {
	for _, client := range []Client{
		single("ann", of("preferred_username", "ann")),
		{Name: "team", People: &People{Claim: "preferred_username"}, Match: []Match{of("groups", "eng")}},
	} {
		if got := problemOf(IssuerConfig{URL: own}, client); !strings.Contains(got, "add it to managedClaims") {
			t.Errorf("%s: %q, want an objection", client.Name, got)
		}
		if got := problemOf(IssuerConfig{URL: own, ManagedClaims: []string{"preferred_username"}}, client); got != "" {
			t.Errorf("%s, with the claim managed: %s", client.Name, got)
		}
	}
}

func TestObjectionsToMatchesOfOneClaimAreWarnings(t *testing.T) {
	for want, m := range map[string]OIDCMatch{
		"is taken literally": {Issuer: github, Value: "repo:example/shop:*"},
		"can often choose":   {Issuer: own, Claim: "name", Value: "Ann"},
		"[]":                 {Issuer: github, Value: "repo:example/shop:ref:refs/heads/main"},
	} {
		m.Audience = "kuberelay"
		client := single("c", Match{UID: new(uint32(1))}, Match{OIDC: &m})
		if got := client.Warnings(); len(got) > 1 || !strings.Contains(fmt.Sprint(got), want) {
			t.Errorf("warnings %q, want %s", got, want)
		}
		if got := problemOf(IssuerConfig{URL: own}, client); got != "" {
			t.Errorf("it is refused: %s", got)
		}
	}
}

func TestGoogleMayLeaveOutItsScheme(t *testing.T) {
	s := newIssuerServer(t, newClock())
	for iss, want := range map[string]string{"accounts.google.com": google, "login.example.org": "login.example.org"} {
		if got := unverifiedIssuer(s.token(t, func(c object) { c["iss"] = iss })); got != want {
			t.Errorf("%s is %s, want %s", iss, got, want)
		}
	}
}
