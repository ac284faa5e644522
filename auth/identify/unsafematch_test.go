package identify

import (
	"strings"
	"testing"
	"time"
)

func TestEveryConditionOnAnEditableClaimGetsOneWarning(t *testing.T) {
	issuer := IssuerConfig{Name: "corp", URL: own, ManagedClaims: []string{"unique_name"}}
	byURL := Match{OIDC: &OIDCMatch{Issuer: own, Audience: "kuberelay", Claim: "name", Value: "Ann"}}
	people := &People{Claim: "email"}
	for name, c := range map[string]struct {
		people *People
		match  Match
		want   int
	}{
		"it admits a member of a group":  {people, of("nickname", "ann"), 1},
		"it picks a person from a group": {nil, of("groups", "ops", "nickname", "ann"), 1},
		"it picks one of many addresses": {nil, of("email", "*@example.org", "nickname", "ann"), 1},
		"a group's issuer is a URL":      {people, byURL, 1},
		"a person's issuer is a URL":     {nil, byURL, 1},
		"the subject is required too":    {nil, of("sub", "17", "nickname", "ann"), 0},
		"the claim is managed":           {people, of("unique_name", "ann"), 0},
		"the match is not for a token":   {nil, Match{UID: new(uint32(1))}, 0},
	} {
		client := Client{Name: "c", People: c.people, Match: []Match{c.match}}
		if got := append(client.Warnings(), client.ClaimWarnings([]IssuerConfig{issuer})...); len(got) != c.want {
			t.Errorf("%s: got %q, want %d warnings", name, got, c.want)
		}
		if got := problemOf(issuer, client); got != "" {
			t.Errorf("%s: it is rejected: %s", name, got)
		}
	}
}

func TestAnUnsafeMatchAdmitsNobodyAndKeepsItsPlace(t *testing.T) {
	job := func(claim, value string) Match {
		return Match{OIDC: &OIDCMatch{Issuer: github, Audience: "kuberelay", Claim: claim, Value: value}}
	}
	emptied := job("repository", "example/site")
	emptied.OIDC.Refused = true
	deploy := single("deploy", job("ref", "main"), job("repository", "example/shop"))
	d := newDirectory(t, []Client{
		deploy, single("site", emptied), single("docs", job("repository", "example/docs")),
		{Name: "builds", People: &People{}, Match: []Match{job("repository_owner", "example")}},
	}, Options{})
	for name, c := range map[string]struct{ repository, ref, client, refusal string }{
		"a stranger is refused":                      {"stranger/shop", "main", "", "is unsafe"},
		"another match of the client still admits":   {"example/shop", "main", "deploy", ""},
		"a job does not get the wider client":        {"example/tools", "main", "", "is unsafe"},
		"nor does the job of a match that is marked": {"example/site", "dev", "", "is unsafe"},
		"a job of two clients gets neither":          {"example/docs", "main", "", "match two clients"},
		"the wider client serves its own jobs":       {"example/tools", "dev", "builds", ""},
	} {
		t.Run(name, func(t *testing.T) {
			owner, _, _ := strings.Cut(c.repository, "/")
			token := &idToken{issuer: d.issuers[github].issuer, expires: time.Unix(2, 0), claims: map[string]claim{}}
			for name, value := range map[string]string{
				"aud": "kuberelay", "sub": "job", "repository": c.repository, "repository_owner": owner, "ref": c.ref,
			} {
				token.claims[name] = claim{kind: aString, values: []string{value}}
			}
			who, refusal := token.resolveSubject(d, time.Unix(1, 0), "")
			if who.client != c.client || refusal != nil && !strings.Contains(refusal.Error(), c.refusal) {
				t.Errorf("client %q and %v, want %q and %q", who.client, refusal, c.client, c.refusal)
			}
		})
	}
	if deploy.Match[0].OIDC.CheckOwner(nil) == nil || deploy.Match[1].OIDC.CheckOwner(nil) != nil || len(deploy.Warnings()) > 0 {
		t.Error("want an error for the first match of deploy alone, and no warning")
	}
}
