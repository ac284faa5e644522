package auth

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"testing"
)

func TestDeprecatedNamesRebuildHeaders(t *testing.T) {
	alice, err := NewAs(Impersonation{User: "alice"})
	if err != nil {
		t.Fatal(err)
	}
	lease, out := CallerLease("token"), http.Header{}
	if !Rebuild(out, http.Header{}, lease, RebuildOptions{PeerIP: "192.0.2.1"}) || out.Get("Authorization") != "Bearer token" || out.Get("X-Forwarded-For") != "192.0.2.1" {
		t.Errorf("Rebuild made %v", out)
	}
	RebuildShared(out, http.Header{"Authorization": {"Bearer other"}}, lease, SharedOptions{As: alice})
	if out.Get("Authorization") != "Bearer token" || out.Get("Impersonate-User") != "alice" {
		t.Errorf("RebuildShared made %v", out)
	}
	if s := NewSecret("Bearer token"); !s.Equal(lease.Authorization()) || fmt.Sprint(s) != "[redacted]" {
		t.Errorf("the secret prints as %v, or differs from the lease's", s)
	}
}

func TestDeprecatedNamesCheckImpersonation(t *testing.T) {
	allowed := AllowedImpersonation{Users: []string{"bob"}}
	bob, err := allowed.Resolve(nil, http.Header{"Impersonate-User": {"bob"}})
	if err != nil || bob.User() != "bob" {
		t.Fatalf("an allowed user resolves to %q, %v", bob.User(), err)
	}
	if !allowed.Allows(nil, bob) || new(AllowedImpersonation).Allows(nil, bob) {
		t.Error("Allows does not follow the list of users")
	}
	if _, err := allowed.Resolve(nil, http.Header{"Impersonate-User": {"eve"}}); !errors.As(err, new(*ImpersonationError)) {
		t.Errorf("another user gets %v, want an ImpersonationError", err)
	}
}

// The fields and results still have the types of the old names.
var (
	_ func(*Lease) Bound = (*Lease).Bound
	_                    = CredentialOptions{Post: func(context.Context, string, string, string, []byte) (Answer, error) { return Answer{}, nil }}
)
