package identify

import (
	"slices"
	"testing"

	"github.com/kuberelay/kuberelay/internal/cred/revocable"
)

func TestWhomARevokedNameConcerns(t *testing.T) {
	corp, partner := newIssuerServer(t, newClock()), newIssuerServer(t, newClock())
	issuers := corp.newIssuers(t)
	d := newDirectory(t, []Client{
		{Name: "dev", People: &People{Claim: "email", Prefix: "corp:"}, Match: []Match{corp.match("groups", "dev"), {UnixGroup: "dev"}, {Certificate: &CertificateMatch{Organization: "dev"}}}},
		{Name: "data", People: &People{}, Match: []Match{corp.match("groups", "data")}},
		{Name: "guests", People: &People{}, Match: []Match{partner.match("groups", "guests")}},
		{Name: "robert", Match: []Match{{UnixUser: "bob"}, {Certificate: &CertificateMatch{CommonName: "bob"}}}},
	}, Options{OIDC: issuers, Now: corp.clock.now, Users: withGroups()})
	if _, err := d.system.members.of(t.Context(), 2001); err != nil {
		t.Fatal(err)
	}
	token := func(s *issuerServer) credential {
		return &idToken{issuer: &Issuer{url: s.match("sub", "x").OIDC.Issuer}, claims: map[string]claim{
			"sub": {kind: aString, values: []string{"7f3a"}}, "email": {kind: aString, values: []string{"ann@example.org"}},
		}}
	}
	named := func(name string) credential { return &certificate{leaf: leaf(name, corp.clock.now())} }
	for name, c := range map[string]struct {
		revoked string
		who     credential
		want    bool
	}{
		"whatever her groups":               {"dev/corp:ann@example.org", token(corp), true},
		"by her subject":                    {"data/7f3a", token(corp), true},
		"a colleague":                       {"dev/corp:ben@example.org", token(corp), false},
		"a namesake at another issuer":      {"data/7f3a", token(partner), false},
		"after a change of the claim":       {"data/ann@example.org", token(corp), true},
		"a renamed client":                  {"engineering/corp:ann@example.org", token(corp), true},
		"a renamed client with a new claim": {"engineering/corp:7f3a", token(corp), true},
		"and a namesake without its prefix": {"engineering/corp:ann@example.org", token(partner), false},
		"a client that took another's name": {"data/corp:ann@example.org", token(corp), true},
		"a client whose prefix is gone":     {"engineering/old:ann@example.org", token(corp), true},
		"her certificate":                   {"dev/corp:ann", named("ann"), true},
		"her process":                       {"dev/corp:ann", &uidEntry{uid: 2001}, true},
		"a renamed client that is one":      {"bob", named("bob"), true},
		"and his process":                   {"bob", &uidEntry{uid: 1002}, true},
		"a namesake of a configured client": {"robert", named("robert"), false},
		"evidence":                          {"oidc:https://x/7f3a", token(corp), false},
	} {
		r := d.Revoked(map[string]revocable.Record{c.revoked: ""})
		if got := slices.Contains(r.Of(&Identity{credentials: [maxCredentials]credential{c.who}}), c.revoked); got != c.want {
			t.Errorf("%s: %s concerns %s: %t", name, c.revoked, c.who.method(), got)
		}
	}
	r := d.Revoked(map[string]revocable.Record{"engineering/7f3a": "", "dev/corp:ben": ""})
	for name, want := range map[string]bool{"data/7f3a": true, "dev/corp:ben": true, "data/8b11": false, "robert": false} {
		if got := len(r.OfName(name)) > 0; got != want {
			t.Errorf("%s is revoked: %t, want %t", name, got, want)
		}
	}
	if got := d.PersonalNames(); !slices.Equal(got, []string{"bob", "bob"}) {
		t.Errorf("personal names %q", got)
	}
}

func TestAFormerPrefixConcernsOnlyTheSourcesOfItsClient(t *testing.T) {
	corp, lab := newIssuerServer(t, newClock()), newIssuerServer(t, newClock())
	d := newDirectory(t, []Client{
		{Name: "dev", People: &People{Claim: "email", Prefix: "corp:"}, Match: []Match{corp.match("groups", "dev")}},
		{Name: "data", People: &People{Prefix: "data:"}, Match: []Match{corp.match("groups", "data")}},
		{Name: "guests", People: &People{Prefix: "lab:"}, Match: []Match{lab.match("groups", "guests")}},
		{Name: "web", People: &People{Prefix: "cert:"}, Match: []Match{{Certificate: &CertificateMatch{Organization: "web"}}}},
		{Name: "local", People: &People{Prefix: "unix:"}, Match: []Match{{UnixGroup: "dev"}}},
	}, Options{OIDC: corp.newIssuers(t), Now: corp.clock.now, Users: withGroups()})
	everybody := []string{"dev/corp:ann", "data/data:ann", "guests/lab:ann", "web/cert:ann", "local/unix:ann"}
	for revoked, want := range map[string][]string{
		"dev/sso:ann":     {"dev/corp:ann", "data/data:ann"},
		"dev/ann":         {"dev/corp:ann", "data/data:ann"},
		"web/sso:ann":     {"web/cert:ann"},
		"local/sso:ann":   {"local/unix:ann"},
		"deleted/sso:ann": everybody,
	} {
		r := d.Revoked(map[string]revocable.Record{revoked: ""})
		got := slices.DeleteFunc(slices.Clone(everybody), func(name string) bool { return len(r.OfName(name)) == 0 })
		if !slices.Equal(got, want) {
			t.Errorf("%s refuses %q, want %q", revoked, got, want)
		}
	}
}
