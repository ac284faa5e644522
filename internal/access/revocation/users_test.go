package revocation

import (
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/auth/identify"
	"github.com/kuberelay/kuberelay/config"
)

// atIssuer returns a client that a cluster sees as a user. With people, it is the group of its name.
func atIssuer(name, issuer, user string, people *identify.People) config.Client {
	m := &identify.OIDCMatch{Issuer: "https://" + issuer + ".example.org", Audience: "k", Value: name}
	if people != nil {
		m.Claim = "groups"
	}
	c := config.Client{Name: name, People: people, Match: []identify.Match{{OIDC: m}}, Grants: make([]config.Grant, 1)}
	c.Grants[0].Impersonate.User = user
	return c
}

func TestAUserOfTheClusterIsRevokedAndLifted(t *testing.T) {
	byAddress := &identify.People{Claim: "email"}
	data := atIssuer("data", "corp", "{person}", byAddress)
	for name, c := range map[string]struct {
		clients     []config.Client
		typed, want string
	}{
		"in two groups":           {[]config.Client{data, atIssuer("sre", "corp", "{person}", byAddress)}, "ann@x", "data/ann@x"},
		"also with her own entry": {[]config.Client{atIssuer("ann", "corp", "ann@x", nil), data}, "ann@x", "ann, data/ann@x"},
		"at two issuers":          {[]config.Client{data, atIssuer("lab", "lab", "{person}", &identify.People{Claim: "email", Prefix: "lab:"})}, "ann@x", "data/ann@x, lab/lab:ann@x"},
		"with a grant's prefix":   {[]config.Client{atIssuer("data", "corp", "oidc:{person}", byAddress)}, "oidc:ann@x", "data/ann@x"},
		"with a client's prefix":  {[]config.Client{atIssuer("data", "corp", "{person}", &identify.People{Prefix: "corp:"})}, "corp:7f3a", "data/corp:7f3a"},
		"a mistyped client":       {[]config.Client{data}, "dta", ""},
		"a person of that client": {[]config.Client{data}, "dta/ann@x", ""},
		"mistyped evidence":       {[]config.Client{data}, "certificate:1f@zz", ""},
	} {
		t.Run(name, func(t *testing.T) {
			s := newService(t, c.clients...)
			for _, lift := range []bool{false, true} {
				done, err := s.Order(t.Context(), admin.RevokeOrder{Client: c.typed, Lift: lift, Record: permitted})
				if (err != nil) != (c.want == "") || err == nil && strings.TrimSuffix(done.Client+", "+done.Also, ", ") != c.want {
					t.Errorf("lift: %t: %+v, %v, want %q", lift, done, err, c.want)
				}
				if got := strings.Join(slices.Sorted(maps.Keys(s.o.Access.Load().Revoked.Until)), ", "); lift && got != "" || !lift && got != c.want {
					t.Errorf("lift: %t: revoked are %q", lift, got)
				}
			}
		})
	}
}

func TestAHostMustConfirmEachNameOfAUser(t *testing.T) {
	done := admin.Revoked{Cut: 1, Unseen: true, Hosts: &admin.Hosts{Applied: []admin.HostEffect{{Host: "a", Ended: 1}, {Host: "b"}}}}
	AddEffect(&done, admin.Revoked{Cut: 2, Hosts: &admin.Hosts{Applied: []admin.HostEffect{{Host: "a", Ended: 2, Unsaved: true}}, Silent: []string{"b"}}})
	want := admin.Revoked{Cut: 3, Hosts: &admin.Hosts{Applied: []admin.HostEffect{{Host: "a", Ended: 3, Unsaved: true}}, Silent: []string{"b"}}}
	if diff := cmp.Diff(want, done); diff != "" {
		t.Error(diff)
	}
}

func TestTheEndedSessionsOfEachNameAreKept(t *testing.T) {
	var done admin.Revoked
	for _, pod := range []string{"a", "b"} {
		AddEffect(&done, admin.Revoked{Ended: &admin.EndedShells{Shells: []admin.ShellStatus{{Pod: pod}}}})
	}
	if diff := cmp.Diff([]admin.ShellStatus{{Pod: "a"}, {Pod: "b"}}, done.Ended.Shells); diff != "" {
		t.Error(diff)
	}
}
