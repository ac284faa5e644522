package revocation

import (
	"maps"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/auth/identify"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/cred/revocable"
)

const getent = `#!/bin/sh
case "$2" in
[Aa]nn@corp | 'CORP\ann' | 2001) echo ann@corp:x:2001:1:: ;;
[Cc]arl@corp | 'CORP\carl' | 2002) echo carl@corp:x:2002:1:: ;;
broken) exit 1 ;;
*) exit 2 ;;
esac
`

func withDirectory(t *testing.T) *Service {
	dir := t.TempDir()
	wantError(t, os.WriteFile(dir+"/getent", []byte(getent), 0o755), "")
	t.Setenv("PATH", dir)
	grants := make([]config.Grant, 1)
	grants[0].Impersonate.User = "{person}"
	return newService(t,
		config.Client{Name: "eng", People: &identify.People{}, Match: []identify.Match{{UnixGroup: "eng"}}, Grants: grants},
		config.Client{Name: "mixed", People: &identify.People{Prefix: "c:"}, Match: []identify.Match{{UnixGroup: "m"}, {Certificate: &identify.CertificateMatch{Organization: "m"}}}},
		config.Client{Name: "own", Match: []identify.Match{{UnixUser: "Carl@corp"}}},
		config.Client{Name: "shared", Match: []identify.Match{{UnixUser: "ann@corp"}, {UnixUser: "other"}}},
	)
}

func TestAUnixUserIsRevokedAndLiftedInAnySpelling(t *testing.T) {
	for typed, want := range map[string]struct{ revoked, err string }{
		`CORP\ann`:         {"eng/ann@corp", ""},
		"eng/Ann@corp":     {"eng/ann@corp", ""},
		`CORP\carl`:        {"eng/carl@corp own", ""},
		"mixed/c:Ann@corp": {"mixed/c:Ann@corp mixed/c:ann@corp", ""},
		"mixed/c:2001":     {"mixed/c:2001", ""},
		"deleted":          {"eng/deleted", "knows no such user"},
		"mixed/c:broken":   {"mixed/c:broken", "exit status 1"},
	} {
		s := withDirectory(t)
		revoked := func() string { return strings.Join(slices.Sorted(maps.Keys(s.o.Access.Load().Revoked.Until)), " ") }
		_, err := s.Order(t.Context(), admin.RevokeOrder{Client: typed})
		if wantError(t, err, want.err); revoked() != want.revoked {
			t.Errorf("%s revokes %q, want %q", typed, revoked(), want.revoked)
		}
		_, err = s.Order(t.Context(), admin.RevokeOrder{Client: typed, Lift: true, Record: permitted})
		if wantError(t, err, ""); revoked() != "" {
			t.Errorf("lifting %s leaves %q", typed, revoked())
		}
	}
}

func TestOneOfSeveralNamesMustNotBeAnUnknownUnixUser(t *testing.T) {
	s := withDirectory(t)
	_, err := s.Revoke("eng/deleted", time.Time{}, "")
	wantError(t, err, "")
	for typed, want := range map[string]string{
		`CORP\ann`: "", "own": "", "deleted": "", "broken": "", "onw": "no such user", "eng/onw": "no such user",
		"": "is empty", "own/ann": "omit the slash",
	} {
		for _, lift := range []bool{false, true} {
			wantError(t, s.CheckOrder(t.Context(), admin.RevokeOrder{Client: typed, Lift: lift}), want)
		}
	}
	if got := s.revokedNames(); got != "eng/deleted" {
		t.Errorf("revoked are %q", got)
	}
}

func TestPersonNameHasTheSystemsSpelling(t *testing.T) {
	s := withDirectory(t)
	for typed, want := range map[string]string{`CORP\ann`: "ann@corp", "c:Ann@corp": "c:ann@corp", "Eve": "Eve", "broken": ""} {
		if got, err := s.PersonName(t.Context(), "", typed); got != want || (err != nil) != (want == "") {
			t.Errorf("%s is %q, %v, want %q", typed, got, err, want)
		}
	}
}

func TestTheRevocationOfAUIDNamesItsUser(t *testing.T) {
	for name, want := range map[string]string{"uid:0": "root", "uid:54321": "", "guest": ""} {
		s := newService(t, config.Client{Name: "local", Match: []identify.Match{{UID: new(uint32(0))}, {UID: new(uint32(54321))}}})
		done, err := s.Order(t.Context(), admin.RevokeOrder{Client: name})
		if err != nil || done.UnixUser != want {
			t.Errorf("%s: %+v, %v, want the user %q", name, done, err, want)
		}
	}
}

func TestTwoAccountsNeverShareTheRevocationOfAUID(t *testing.T) {
	s := newService(t)
	name := revocable.OfUID(guestUID()).String()
	order := func(o admin.RevokeOrder, want string) {
		t.Helper()
		o.Client = name
		o.Record = permitted
		_, err := s.Order(t.Context(), o)
		wantError(t, err, want)
	}
	const refusal = `is revoked for the Unix user "kr-ann"`
	order(admin.RevokeOrder{UnixUser: "kr-ann"}, "")
	order(admin.RevokeOrder{UnixUser: "kr-bob", Until: time.Now().Add(time.Hour)}, refusal)
	order(admin.RevokeOrder{UnixUser: "kr-bob", Lift: true}, refusal)
	order(admin.RevokeOrder{}, refusal)
	if until, revoked := s.o.Store.RevokedUntil(name); !revoked || !until.IsZero() {
		t.Errorf("it is revoked: %t, until %v", revoked, until)
	}
	order(admin.RevokeOrder{UnixUser: "kr-ann", Reason: "again"}, "")
	order(admin.RevokeOrder{Lift: true}, "")
}
