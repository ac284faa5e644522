package revocation

import (
	"crypto/x509"
	"errors"
	"fmt"
	"os"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"go.uber.org/zap"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/auth"
	"github.com/kuberelay/kuberelay/auth/header"
	"github.com/kuberelay/kuberelay/auth/identify"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/gossip"
	"github.com/kuberelay/kuberelay/internal/access/enforce"
	"github.com/kuberelay/kuberelay/internal/access/grant"
	"github.com/kuberelay/kuberelay/internal/cred/revocable"
	"github.com/kuberelay/kuberelay/internal/decision"
	"github.com/kuberelay/kuberelay/internal/run/stall"
	"github.com/kuberelay/kuberelay/proxy/accesscontrol"
)

// noGrants is a host without grants on request.
type noGrants struct{}

func (noGrants) Configure(*config.Configuration)                            {}
func (noGrants) EndRevoked(string)                                          {}
func (noGrants) Refresh() map[accesscontrol.GrantName]accesscontrol.Granted { return nil }

// guestUID is the user ID of the client guest. The system has that user, who does not run the test:
// kuberelay's own user may always give rights back.
func guestUID() uint32 {
	const bin, nobody = 2, 65534
	if os.Geteuid() == nobody {
		return bin
	}
	return nobody
}

func newService(t *testing.T, more ...config.Client) *Service {
	t.Helper()
	store, err := decision.Open("", zap.NewNop(), stall.Subject{})
	wantError(t, err, "")
	certificate := func(m identify.CertificateMatch) []identify.Match { return []identify.Match{{Certificate: &m}} }
	cfg := &config.Configuration{Clients: []config.Client{
		{Name: "guest", Match: []identify.Match{{UID: new(guestUID())}}},
		{Name: "dev", People: &identify.People{}, Match: certificate(identify.CertificateMatch{Organization: "dev"})},
		{Name: "ops", People: &identify.People{}, Match: append(certificate(identify.CertificateMatch{CommonName: "eve"}), identify.Match{UnixUser: "daemon"})},
	}}
	cfg.Clients = append(cfg.Clients, more...)
	directory, err := identify.NewDirectory(cfg.Identities(), identify.Options{})
	wantError(t, err, "")
	first := &accesscontrol.Access{Directory: directory, Clients: map[string]*accesscontrol.Client{}}
	for _, c := range cfg.Clients {
		first.Clients[c.Name] = &accesscontrol.Client{Name: c.Name, Seen: &new(accesscontrol.Counts).Of(c.Name, c.Limits).Seen}
	}
	access := new(atomic.Pointer[accesscontrol.Access])
	e := enforce.New(enforce.Options{
		Store: store, Access: access, Registry: new(accesscontrol.Registry), Users: identify.NewUsers(),
		Log: zap.NewNop(), Event: func(admin.Event) {},
	})
	e.Grants = noGrants{}
	e.Adopt(cfg, *first, nil)
	grants := grant.New(grant.Options{Store: store, Access: access})
	grants.Configure(cfg)
	return New(e, Options{
		Store: store, Access: access, Aliases: grants.Aliases, Owner: func(revocable.Name) string { return "" },
		Certificate: func(revocable.Name) (leaf, ca *x509.Certificate) { return nil, nil },
	})
}

// wantError fails unless an error has a text; "": there is no error.
func wantError(t *testing.T, err error, want string) {
	t.Helper()
	if (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
		t.Errorf("error %v, want %q", err, want)
	}
}

func (s *Service) refuses(name string) bool {
	_, revoked := s.o.Access.Load().Revoked.Until[name]
	return revoked
}

func TestOnlyNamesThatCanMatchSomebodyAreRevoked(t *testing.T) {
	token, _ := identify.NewToken()
	for name, refused := range map[string]string{
		"guest": "", "dev/ann": "", "ops/eve": "", fmt.Sprint("uid:", guestUID()): "",
		"gust":           "there is no client",
		"guest/ann":      "omit the slash",
		"ops/ann":        "have only these names: eve, daemon",
		"uid:4000000000": "no client has this user ID",
		"token:12345678": "no client has this token",
		"dev/" + token:   "the name has a secret in it",
	} {
		s := newService(t)
		_, err := s.Revoke(name, time.Time{}, "")
		if wantError(t, err, refused); s.refuses(name) != (refused == "") {
			t.Errorf("%s is refused: %t", name, s.refuses(name))
		}
	}
}

func TestAnOrderReportsWhatItHasNotChanged(t *testing.T) {
	s := newService(t)
	for _, c := range []struct {
		client            string
		lift              bool
		unchanged, unseen bool
		refused           string
	}{
		{client: "dev/ann", unseen: true},
		{client: "dev"},
		{client: "dev/ben", lift: true, unchanged: true, refused: "dev/ben is refused because dev is revoked"},
		{client: "dev", lift: true},
		{client: "dev", lift: true, unchanged: true},
		{client: "gust", lift: true, refused: "there is no client"},
	} {
		done, err := s.Order(t.Context(), admin.RevokeOrder{Client: c.client, Lift: c.lift, Record: permitted})
		if wantError(t, err, c.refused); done.Unchanged != c.unchanged || done.Unseen != c.unseen {
			t.Errorf("%+v: %+v", c, done)
		}
	}
	wantError(t, s.Lift("gust"), "there is no client")
	if wantError(t, s.Lift("dev/ann"), ""); s.refuses("dev/ann") || s.refuses("dev") {
		t.Errorf("still revoked: %v", s.o.Access.Load().Revoked.Until)
	}
}

func TestOperatorsWhoMayLiftARevocation(t *testing.T) {
	for name, c := range map[string]struct {
		user    uint32
		record  error
		refused string
	}{
		"root":                       {0, nil, ""},
		"root, without an audit log": {0, errors.New("disk full"), "disk full"},
		"a user who is revoked":      {guestUID(), nil, "are revoked as guest"},
		"an unknown user":            {4000000000, nil, "cannot look up the user"},
	} {
		for how, o := range map[string]admin.RevokeOrder{"lifts": {Lift: true}, "shortens": {Until: time.Now().Add(time.Hour)}} {
			t.Run(name+" "+how, func(t *testing.T) {
				s := newService(t)
				_, err := s.Revoke("guest", time.Time{}, "")
				wantError(t, err, "")
				o.Client, o.Users, o.Record = "guest", []uint32{c.user}, func() error { return c.record }
				_, err = s.Order(t.Context(), o)
				wantError(t, err, c.refused)
				if until, revoked := s.o.Access.Load().Revoked.Until["guest"]; (revoked && until.IsZero()) != (c.refused != "") {
					t.Errorf("revoked: %t, until %v", revoked, until)
				}
			})
		}
	}
}

func TestARevokedOperatorIsRefused(t *testing.T) {
	s, guest := newService(t), []uint32{0, guestUID()}
	wantError(t, s.RefuseRevoked(t.Context(), guest, "look"), "")
	_, err := s.Revoke("guest", time.Time{}, "")
	wantError(t, err, "")
	wantError(t, s.RefuseRevoked(t.Context(), guest, "look"), "are revoked as guest, and cannot look")
}

func TestARemovedClientCanBeRevoked(t *testing.T) {
	order := func(s *Service, o admin.RevokeOrder) admin.Revoked {
		t.Helper()
		o.Record = permitted
		done, err := s.Order(t.Context(), o)
		wantError(t, err, "")
		return done
	}
	hadAnn := func(s *Service) *Service {
		current := *s.o.Access.Load()
		earlier := current
		earlier.Clients = map[string]*accesscontrol.Client{"ann": {Name: "ann"}}
		s.enforcer.Adopt(new(config.Configuration), earlier, nil)
		s.enforcer.Adopt(new(config.Configuration), current, nil)
		return s
	}
	t.Run("since the process started", func(t *testing.T) {
		s := hadAnn(newService(t))
		if done := order(s, admin.RevokeOrder{Client: "ann"}); done.Client != "ann" || !s.refuses("ann") {
			t.Errorf("%+v; revoked: %v", done, s.o.Access.Load().Revoked.Until)
		}
		if order(s, admin.RevokeOrder{Client: "ann", Lift: true}); s.refuses("ann") {
			t.Error("the revocation was not lifted")
		}
		for _, other := range []string{"Ann", "ann/ben"} {
			_, err := s.Revoke(other, time.Time{}, "")
			wantError(t, err, "there is no client")
		}
	})
	t.Run("with the client that has its user now", func(t *testing.T) {
		s := hadAnn(newService(t, config.Client{
			Name: "laptop", Match: []identify.Match{{UID: new(uint32(61000))}},
			Grants: []config.Grant{{Impersonate: auth.Impersonation{User: "ann"}}},
		}))
		if done := order(s, admin.RevokeOrder{Client: "ann"}); !s.refuses("ann") || !s.refuses("laptop") {
			t.Errorf("%+v; revoked: %v", done, s.o.Access.Load().Revoked.Until)
		}
		if order(s, admin.RevokeOrder{Client: "ann", Lift: true}); len(s.o.Access.Load().Revoked.Until) > 0 {
			t.Errorf("revoked after the lift: %v", s.o.Access.Load().Revoked.Until)
		}
	})
	t.Run("with the person in a group, for the hosts that still have the client", func(t *testing.T) {
		s := hadAnn(newService(t, config.Client{
			Name: "team", People: &identify.People{}, Match: []identify.Match{{Certificate: &identify.CertificateMatch{Organization: "team"}}},
			Grants: []config.Grant{{Impersonate: auth.Impersonation{User: header.PersonMark}}},
		}))
		if order(s, admin.RevokeOrder{Client: "ann"}); !s.o.Store.IsRevoked("ann") || !s.o.Store.IsRevoked("team/ann") {
			t.Errorf("revoked: %v", s.o.Access.Load().Revoked.Until)
		}
		if order(s, admin.RevokeOrder{Client: "ann", Lift: true}); len(s.o.Access.Load().Revoked.Until) > 0 {
			t.Errorf("revoked after the lift: %v", s.o.Access.Load().Revoked.Until)
		}
	})
	t.Run("again, if only a hash of its name is known", func(t *testing.T) {
		s := newService(t)
		s.o.Store.Settle([]gossip.Decision{{Kind: gossip.Revoke, Target: gossip.ClientID("ann"), On: true, Counter: 1}}, nil, new(decision.Known))
		unrecorded := func() error { return errors.New("disk full") }
		_, err := s.Order(t.Context(), admin.RevokeOrder{Client: "ann", Until: time.Now().Add(time.Hour), Record: unrecorded})
		wantError(t, err, "disk full") // shortening it must be recorded
		if order(s, admin.RevokeOrder{Client: "ann"}); !s.refuses("ann") {
			t.Error("the name is not refused")
		}
	})
}
