package identify

import (
	"context"
	"testing"
	"time"
)

// teams has groups with different clusters. Only contractors is a deliberate restriction.
func teams(s *issuerServer) []Client {
	group := func(name string, fallThrough bool, purposes ...string) Client {
		return Client{Name: name, People: &People{}, FallThrough: fallThrough, Purposes: purposes, Match: []Match{
			s.match("groups", name), {Certificate: &CertificateMatch{Organization: name}}, {UnixGroup: name},
		}}
	}
	return []Client{
		group("data", true, "staging"), group("contractors", false, "lab"), group("dev", true, "prod", "staging"), group("leads", true, Approving),
		{Name: "alice", FallThrough: true, Purposes: []string{"lab"}, Match: []Match{s.match("sub", "alice"), {UID: new(uint32(1001))}}},
	}
}

func TestGroupsAddUp(t *testing.T) {
	s := newIssuerServer(t, newClock())
	d := newDirectory(t, teams(s), Options{OIDC: s.newIssuers(t), Now: s.clock.now})
	for name, c := range map[string]struct {
		sub           string
		groups        []string
		purpose, want string
	}{
		"the first client has the cluster":   {"ann", []string{"dev", "data"}, "staging", "data/ann"},
		"the next one has it":                {"ann", []string{"dev", "data"}, "prod", "dev/ann"},
		"none has it":                        {"ann", []string{"dev", "data"}, "lab", "data/ann"},
		"no purpose":                         {"ann", []string{"dev", "data"}, "", "data/ann"},
		"a group that she is not in":         {"ann", []string{"data"}, "prod", "data/ann"},
		"a restriction on the way":           {"ann", []string{"data", "contractors", "dev"}, "prod", "contractors/ann"},
		"an approver in other groups":        {"ann", []string{"data", "dev", "leads"}, Approving, "leads/ann"},
		"an entry of her own":                {"alice", []string{"dev"}, "lab", "alice"},
		"an entry of her own, and her group": {"alice", []string{"dev"}, "prod", "dev/alice"},
	} {
		i, err := d.Identify(t.Context(), request(t, bearer(s.token(t, func(claims map[string]any) { claims["sub"], claims["groups"] = c.sub, c.groups }))), remote(), everything())
		if err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		if i = d.For(t.Context(), i, c.purpose); i.Name() != c.want {
			t.Errorf("%s: %s, want %s", name, i.Name(), c.want)
		}
		if err := d.Review(&i, s.clock.now()); err != nil {
			t.Errorf("%s: the same directory ends the request: %v", name, err)
		}
	}
}

func TestAnOpenRequestEndsWithFallThrough(t *testing.T) {
	s := newIssuerServer(t, newClock())
	options := Options{OIDC: s.newIssuers(t), Now: s.clock.now}
	d := newDirectory(t, teams(s), options)
	i, err := d.Identify(t.Context(), request(t, bearer(s.token(t, func(claims map[string]any) { claims["groups"] = []string{"data", "dev"} }))), remote(), everything())
	if err != nil {
		t.Fatal(err)
	}
	i = d.For(t.Context(), i, "prod")
	for name, c := range map[string]struct {
		change func([]Client)
		ends   bool
	}{
		"the first client no longer falls through": {func(all []Client) { all[0].FallThrough = false }, true},
		"the first client gets the cluster":        {func(all []Client) { all[0].Purposes = []string{"prod"} }, true},
		"the clients change places":                {func(all []Client) { all[0], all[2] = all[2], all[0] }, false},
	} {
		clients := teams(s)
		c.change(clients)
		if err := newDirectory(t, clients, options).Review(&i, s.clock.now()); (err != nil) != c.ends {
			t.Errorf("%s: %v, want an end: %t", name, err, c.ends)
		}
	}
}

func TestWhichMatchesMayOverlap(t *testing.T) {
	claim := func(name, value string) Match {
		return Match{OIDC: &OIDCMatch{Issuer: "https://a", Audience: "k", Claim: name, Value: value}}
	}
	named := func(name string) Match { return Match{Certificate: &CertificateMatch{CommonName: name}} }
	elsewhere := claim("groups", "b")
	elsewhere.OIDC.Issuer = "https://b"
	for name, c := range map[string]struct {
		a, b Match
		want bool
	}{
		"two groups":                 {claim("groups", "a"), claim("groups", "b"), true},
		"a subject and a group":      {claim("sub", "a"), claim("groups", "b"), true},
		"two values of one claim":    {claim("repository", "a"), claim("repository", "b"), false},
		"two issuers":                {claim("groups", "a"), elsewhere, false},
		"a user and a group":         {Match{UnixUser: "a"}, Match{UnixGroup: "b"}, true},
		"two users":                  {Match{UnixUser: "a"}, Match{UnixUser: "b"}, false},
		"a name and an organization": {named("a"), Match{Certificate: &CertificateMatch{Organization: "b"}}, true},
		"two names":                  {named("a"), named("b"), false},
		"two kinds of evidence":      {named("a"), claim("groups", "b"), false},
	} {
		if got := c.a.MayOverlap(&c.b, nil); got != c.want || c.b.MayOverlap(&c.a, nil) != got {
			t.Errorf("%s: %t, want %t in both orders", name, got, c.want)
		}
	}
}

// withGroups returns a user database in which alice and ann are in the groups data and dev.
func withGroups() *Users {
	u := NewUsers()
	fakeMembers(u, func(_ context.Context, uid uint32) (member, error) {
		return inGroups(map[uint32]string{1001: "alice", 2001: "ann"}[uid], "data", "dev"), nil
	})
	return u
}

func TestGroupsAddUpWithAnyCredential(t *testing.T) {
	s := newIssuerServer(t, newClock())
	d := newDirectory(t, teams(s), Options{OIDC: s.newIssuers(t), Now: s.clock.now, Users: withGroups(), Minter: randomMinter(s.clock.now)})
	minted, _ := d.minter.Mint("data/ann", 2001, time.Hour)
	onlyData := s.token(t, func(claims map[string]any) { claims["sub"], claims["groups"] = "ann", []string{"data"} })
	for name, c := range map[string]struct {
		peer        *Peer
		headers     []string
		certificate bool
		want        string
	}{
		"a process":                            {local(2001), nil, false, "dev/ann"},
		"a process with an entry of its own":   {local(1001), nil, false, "dev/alice"},
		"a token of kuberelay credential":      {local(2001), []string{bearer(minted)}, false, "dev/ann"},
		"a certificate":                        {remote(), nil, true, "dev/ann"},
		"a certificate and a token with fewer": {remote(), []string{bearer(onlyData)}, true, "data/ann"},
	} {
		r := request(t, c.headers...)
		if c.certificate {
			certificate := leaf("ann", s.clock.now())
			certificate.Subject.Organization = []string{"dev", "data"}
			r.TLS = verified(certificate, leaf("CA", s.clock.now()))
		}
		i, err := d.Identify(t.Context(), r, c.peer, everything())
		if i = d.For(t.Context(), i, "prod"); err != nil || i.Name() != c.want {
			t.Errorf("%s: %s, %v, want %s", name, i.Name(), err, c.want)
		}
	}
}

func TestAMatchNeedsOneMethod(t *testing.T) {
	for want, m := range map[Method]Match{
		Bearer: {TokenSHA256: "0"}, Certificate: {Certificate: &CertificateMatch{}}, OIDC: {OIDC: &OIDCMatch{}}, UID: {UnixGroup: "dev"},
	} {
		if got := m.Method(); got != want {
			t.Errorf("got %v, want %v", got, want)
		}
	}
}
