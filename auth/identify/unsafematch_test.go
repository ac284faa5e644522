package identify

import "testing"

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
