package config

import (
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/kuberelay/kuberelay/auth/identify"
	"github.com/kuberelay/kuberelay/internal/testing/fakeissuer"
)

// impersonating returns a client with a grant for the cluster prod.
func impersonating(name string, m identify.Match, people *identify.People, user string) Client {
	g := Grant{Cluster: "prod"}
	g.Impersonate.User = user
	return Client{Name: name, Match: []identify.Match{m}, People: people, Grants: []Grant{g}}
}

func unixTeam(name, prefix, user string) Client {
	return impersonating(name, identify.Match{UnixGroup: name}, &identify.People{Prefix: prefix}, user)
}

// unixPerson returns the identity of a local process, as one of a client's people.
func unixPerson(t *testing.T, client *Client, name string) *identify.Identity {
	t.Helper()
	d, err := identify.NewDirectory([]identify.Client{{Name: "c", Match: []identify.Match{{UID: new(uint32(1))}}}}, identify.Options{})
	if err != nil {
		t.Fatal(err)
	}
	peer := &identify.Peer{UID: 1, UIDKnown: true, Unix: true}
	who, err := d.Identify(t.Context(), new(http.Request), peer, identify.NewAccepted(identify.Methods()))
	if err != nil {
		t.Fatal(err)
	}
	who.Client = client.Name
	who.Person = client.People.Prefix + name
	return &who
}

func TestTwoPeopleNeverGetOneUserName(t *testing.T) {
	const person = "{person}"
	plain := unixTeam("a", "", person)
	elsewhere := unixTeam("b", "ops-", person)
	elsewhere.Grants[0].Cluster = "staging"
	certificate := identify.Match{Certificate: &identify.CertificateMatch{Organization: "b"}}
	for name, c := range map[string]struct {
		own, other     Client
		person         string
		refused, warns bool
	}{
		"a longer prefix has the name":        {unixTeam("a", "corp-", person), unixTeam("b", "corp-ops-", person), "ops-ann", true, true},
		"its own people are served":           {unixTeam("a", "corp-ops-", person), unixTeam("b", "corp-", person), "ann", false, true},
		"other names are served":              {unixTeam("a", "corp-", person), unixTeam("b", "corp-ops-", person), "bob", false, true},
		"the prefix alone is nobody's":        {plain, unixTeam("b", "ops-", person), "ops-", false, true},
		"no prefix is the shortest":           {plain, unixTeam("b", "ops-", person), "ops-ann", true, true},
		"a prefix may be part of the user":    {plain, unixTeam("b", "", "ops-{person}"), "ops-ann", true, true},
		"a suffix counts too":                 {plain, unixTeam("b", "", "{person}-admin"), "ann-admin", true, true},
		"so does a name that is repeated":     {plain, unixTeam("b", "", "{person}.{person}"), "ann.ann", true, true},
		"a tie serves nobody":                 {unixTeam("a", "x-", person), unixTeam("b", "", "{person}-x"), "ann-x", true, false},
		"two ways to write a prefix agree":    {unixTeam("a", "corp:", person), unixTeam("b", "", "corp:{person}"), "ann", false, false},
		"separate prefixes do not meet":       {unixTeam("a", "corp:", person), unixTeam("b", "corp-ops:", person), "ops:ann", false, false},
		"another cluster does not count":      {plain, elsewhere, "ops-ann", false, false},
		"another method may name one person":  {plain, impersonating("b", certificate, &identify.People{Prefix: "ops-"}, person), "ops-ann", false, false},
		"a shared user is none of the people": {plain, impersonating("b", certificate, &identify.People{}, "oncall"), "oncall", true, false},
		"another account has the user":        {plain, impersonating("b", identify.Match{UnixUser: "ci"}, nil, "deploy"), "deploy", true, false},
		"a token may be the person's own":     {plain, impersonating("ann", identify.Match{TokenSHA256: "0"}, nil, "ann"), "ann", false, false},
	} {
		t.Run(name, func(t *testing.T) {
			cfg := &Configuration{Clients: []Client{c.own, c.other}}
			who := unixPerson(t, &c.own, c.person)
			user := strings.ReplaceAll(c.own.Grants[0].Impersonate.User, person, who.Person)
			if err := cfg.UserNameCheck()(who, "prod", user); (err != nil) != c.refused {
				t.Errorf("user %s: %v, want refused: %t", user, err, c.refused)
			}
			if warnings := cfg.userNameWarnings(); (len(warnings) > 0) != c.warns {
				t.Errorf("warnings %q, want some: %t", warnings, c.warns)
			}
		})
	}
}

func TestAClientIsAPersonsOwnOnlyIfItsMatchNamesThem(t *testing.T) {
	const issuer = "https://login.example.org"
	onCall := &identify.ClaimValues{"email": "ann", "groups": "oncall"}
	for name, c := range map[string]struct {
		match  identify.OIDCMatch
		people *identify.People
		want   bool
	}{
		"her claim and another":      {identify.OIDCMatch{Issuer: issuer, Claims: onCall}, nil, true},
		"the short form":             {identify.OIDCMatch{Issuer: issuer, Claim: "email", Value: "ann"}, nil, true},
		"not a group with her name":  {identify.OIDCMatch{Issuer: issuer, Claim: "groups", Value: "ann"}, nil, false},
		"not somebody else":          {identify.OIDCMatch{Issuer: issuer, Claim: "email", Value: "bob"}, nil, false},
		"not another issuer":         {identify.OIDCMatch{Issuer: "https://other.example.org", Claims: onCall}, nil, false},
		"not a user that many share": {identify.OIDCMatch{Issuer: issuer, Claims: onCall}, &identify.People{}, false},
	} {
		client := impersonating("c", identify.Match{OIDC: &c.match}, c.people, "ann")
		if got := client.isFor(nameSource{issuer: issuer, claim: "email"}, "ann", nil); got != c.want {
			t.Errorf("%s: got %t", name, got)
		}
	}
}

func TestAnIssuersNameIsNotAProgramsUser(t *testing.T) {
	issuer := fakeissuer.Start(t)
	caFile := filepath.Join(t.TempDir(), "ca")
	if err := os.WriteFile(caFile, issuer.Authority(), 0o600); err != nil {
		t.Fatal(err)
	}
	byClaim := func(claim, value string) identify.Match {
		return identify.Match{OIDC: &identify.OIDCMatch{Issuer: issuer.URL, CAFile: caFile, Audience: "kuberelay", Claim: claim, Value: value}}
	}
	token := identify.Match{TokenSHA256: "0"}
	certificate := identify.Match{Certificate: &identify.CertificateMatch{CommonName: "deploy"}}
	d, err := identify.NewDirectory([]identify.Client{{Name: "c", Match: []identify.Match{byClaim("sub", "anybody")}}}, identify.Options{})
	if err != nil {
		t.Fatal(err)
	}
	request := &http.Request{Header: http.Header{"Authorization": {"Bearer " + issuer.IDToken(map[string]any{"sub": "anybody"})}}}
	who, err := d.Identify(t.Context(), request, new(identify.Peer), identify.NewAccepted(identify.Methods()))
	if err != nil {
		t.Fatal(err)
	}
	for name, c := range map[string]struct {
		people  identify.People
		person  string
		others  []identify.Match // each is a client's, with the person's user
		refused bool
	}{
		"a subject":                  {identify.People{}, "deploy", []identify.Match{token}, true},
		"a login name":               {identify.People{Claim: "preferred_username"}, "deploy", []identify.Match{token}, true},
		"an address is hers":         {identify.People{Claim: "email"}, "ann@example.org", []identify.Match{token}, false},
		"so is a name with a prefix": {identify.People{Prefix: "corp:"}, "corp:ann", []identify.Match{token}, false},
		"and one that a match gives": {identify.People{}, "ann", []identify.Match{token, byClaim("sub", "ann")}, false},
		"a certificate may be hers":  {identify.People{}, "deploy", []identify.Match{certificate}, false},
	} {
		cfg := &Configuration{Clients: []Client{impersonating("staff", byClaim("groups", "staff"), &c.people, "{person}")}}
		for _, m := range c.others {
			cfg.Clients = append(cfg.Clients, impersonating("other", m, nil, c.person))
		}
		who.Client = "staff"
		who.Person = c.person
		if err := cfg.UserNameCheck()(&who, "prod", c.person); (err != nil) != c.refused {
			t.Errorf("%s: %v, want refused: %t", name, err, c.refused)
		}
	}
}
