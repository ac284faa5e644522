package identify

import (
	"cmp"
	"slices"
	"strings"
	"testing"
)

func TestSimulate(t *testing.T) {
	issuers := []IssuerConfig{
		{Name: "corp", URL: "https://corp.example", Audience: "k", CAFile: "/nonexistent"},
		{Name: "ci", URL: "https://ci.example", Audience: "k"},
	}
	claims := func(issuer string, values ClaimValues) []Match {
		return []Match{{OIDC: &OIDCMatch{Issuer: issuer, Claims: &values}}}
	}
	byEmail := &People{Claim: "email"}
	clients := []Client{
		{Name: "mfa", People: byEmail, Match: claims("corp", ClaimValues{"groups": "ops", "acr": "mfa"})},
		{Name: "dev", People: byEmail, Match: append(claims("corp", ClaimValues{"groups": "dev"}),
			Match{UnixGroup: "dev"}, Match{Certificate: &CertificateMatch{Organization: "dev"}})},
		{Name: "bob", Match: append(claims("corp", ClaimValues{"email": "bob"}), Match{UnixUser: "bob"})},
		{Name: "by-sub", Match: claims("corp", ClaimValues{"sub": "4711", "groups": "ops"})},
		{Name: "job", Match: claims("ci", ClaimValues{"repository": "shop"})},
		{Name: "web", Match: []Match{{OIDC: &OIDCMatch{Issuer: "ci", Audience: "web", Claim: "teams", Value: "web", List: true}}}},
		{Name: "numbered", Match: []Match{{UID: new(uint32(1500))}}},
		{Name: "qa", Match: []Match{{UnixGroup: "qa"}}},
		{Name: "hr", Match: []Match{{UnixGroup: "hr"}}},
	}
	const token = "with an ID token of https://corp.example"
	for name, c := range map[string]struct {
		person    Person
		methods   []Method
		want      []string
		undecided string
	}{
		"each method": {Person{Name: "ann", Groups: []string{"dev"}}, Methods(),
			[]string{"dev/ann as a Unix user", "dev/ann with a certificate", "dev/ann " + token}, "numbered"},
		"a client of one's own": {Person{Name: "bob", Groups: []string{"dev"}}, []Method{UID, OIDC},
			[]string{"bob as a Unix user", "bob " + token}, "numbered"},
		"an unknown claim": {Person{Name: "ann", Groups: []string{"dev", "ops"}}, []Method{OIDC},
			[]string{"dev/ann " + token, "mfa/ann " + token + ` that has acr "mfa"`}, "by-sub"},
		"a declared list": {Person{Name: "ann", Groups: []string{"web"}}, []Method{OIDC},
			[]string{"web with an ID token of https://ci.example for web"}, ""},
		"a uid":        {Person{Name: "ann", UID: new(uint32(1500))}, Methods(), []string{"numbered as a Unix user"}, ""},
		"a conflict":   {Person{Name: "ann", Groups: []string{"qa", "hr"}}, Methods(), []string{"refused as a Unix user"}, "numbered"},
		"root's group": {Person{Name: "root", Groups: []string{"qa"}}, Methods(), nil, "numbered"},
	} {
		t.Run(name, func(t *testing.T) {
			s, err := Simulate(t.Context(), clients, issuers, NewAccepted(c.methods), c.person)
			if err != nil {
				t.Fatal(err)
			}
			var got []string
			for _, a := range s.Attempts {
				got = append(got, cmp.Or(a.Identity.Name(), "refused")+" "+a.Credential)
			}
			if !slices.Equal(got, c.want) || strings.Join(s.Undecided, " ") != c.undecided {
				t.Errorf("got %q and %q, want %q and %q", got, s.Undecided, c.want, c.undecided)
			}
		})
	}
	if _, err := Simulate(t.Context(), clients, issuers, Accepted{}, Person{Name: "bob", UID: new(uint32(1500))}); err == nil {
		t.Error("a user of two clients is accepted")
	}
	var groups []string
	for _, c := range clients {
		for _, m := range c.Match {
			groups = append(groups, m.Groups()...)
		}
	}
	if got, want := strings.Join(groups, " "), "ops dev dev dev ops web qa hr"; got != want {
		t.Errorf("the matches have the groups %q, want %q", got, want)
	}
}
