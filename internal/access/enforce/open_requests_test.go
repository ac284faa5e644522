package enforce

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"net/http"
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/zap"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/auth/identify"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/decision"
	"github.com/kuberelay/kuberelay/internal/run/stall"
	"github.com/kuberelay/kuberelay/internal/testing/pki"
	"github.com/kuberelay/kuberelay/proxy/accesscontrol"
	"github.com/kuberelay/kuberelay/proxy/flight"
)

var (
	anyMethod        = identify.NewAccepted(identify.Methods())
	annToken, annSum = identify.NewToken()
	bobToken, bobSum = identify.NewToken()
)

func clientWithToken(name, sum string) config.Client {
	return config.Client{Name: name, Match: []identify.Match{{TokenSHA256: sum}}}
}

// fakeGrants has no access requests, and records whose it is told to end.
type fakeGrants struct{ ended []string }

func (*fakeGrants) Configure(*config.Configuration)                            {}
func (*fakeGrants) Refresh() map[accesscontrol.GrantName]accesscontrol.Granted { return nil }
func (g *fakeGrants) EndRevoked(name string)                                   { g.ended = append(g.ended, name) }

// testEnforcer is an enforcer without clusters, peers or a state file.
type testEnforcer struct {
	*Enforcer
	t      *testing.T
	grants fakeGrants
}

func newTestEnforcer(t *testing.T, clients ...config.Client) *testEnforcer {
	t.Helper()
	store, err := decision.Open("", zap.NewNop(), stall.Subject{})
	if err != nil {
		t.Fatal(err)
	}
	e := &testEnforcer{t: t, Enforcer: New(Options{
		Store: store, Access: new(atomic.Pointer[accesscontrol.Access]), Registry: new(accesscontrol.Registry),
		Users: identify.NewUsers(), Log: zap.NewNop(), Event: func(admin.Event) {},
	})}
	e.Grants = &e.grants
	e.reload(clients...)
	return e
}

func (e *testEnforcer) reload(clients ...config.Client) {
	e.t.Helper()
	a := accesscontrol.Access{Clients: map[string]*accesscontrol.Client{}, Listeners: map[string]identify.Accepted{"main": anyMethod}}
	var known []identify.Client
	for _, c := range clients {
		known = append(known, identify.Client{Name: c.Name, Match: c.Match})
		a.Clients[c.Name] = &accesscontrol.Client{Name: c.Name}
	}
	var err error
	if a.Directory, err = identify.NewDirectory(known, identify.Options{}); err != nil {
		e.t.Fatal(err)
	}
	e.Adopt(&config.Configuration{Clients: clients}, a, nil)
}

func (e *testEnforcer) revoke(name string) {
	e.t.Helper()
	err := e.Decide(e.t.Context(), func() error {
		if err := e.Revoke(name, Owner{}, time.Time{}, ""); err != nil {
			return err
		}
		return e.Commit()
	})
	if err != nil {
		e.t.Fatal(err)
	}
}

// open adds a request at the listener main to the registry. The context ends when the enforcer ends the request.
func (e *testEnforcer) open(r *http.Request) context.Context {
	e.t.Helper()
	a := e.o.Access.Load()
	identity, err := a.Directory.Identify(e.t.Context(), r, nil, anyMethod)
	if err != nil {
		e.t.Fatal(err)
	}
	f := new(flight.Flight[*accesscontrol.Caller])
	f.Caller = &accesscontrol.Caller{Access: a, Listener: "main", Identity: identity}
	ctx, end := context.WithCancelCause(e.t.Context())
	f.End = end
	e.o.Registry.Add(f)
	return ctx
}

func withToken(token string) *http.Request {
	return &http.Request{Header: http.Header{"Authorization": {"Bearer " + token}}}
}

// closeReason returns "" for a request that is still open.
func closeReason(request context.Context) flight.CloseReason {
	if ended := flight.Ended(request); ended != nil {
		return ended.Reason
	}
	return ""
}

func TestOnlyTheRequestsOfAClientThatLosesItsAccessEnd(t *testing.T) {
	bob := clientWithToken("bob", bobSum)
	for name, test := range map[string]struct {
		change func(*testEnforcer)
		want   flight.CloseReason
	}{
		"it is revoked":       {func(e *testEnforcer) { e.revoke("ann") }, flight.CloseRevoked},
		"a reload removes it": {func(e *testEnforcer) { e.reload(bob) }, flight.CloseRemoved},
		"its token expires":   {func(*testEnforcer) { time.Sleep(2 * time.Minute) }, flight.CloseExpired},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				ann := clientWithToken("ann", annSum)
				ann.Match[0].Expires = time.Now().Add(time.Minute)
				e := newTestEnforcer(t, ann, bob)
				go e.WatchExpiry(t.Context(), stall.Subject{})
				anns := e.open(withToken(annToken))
				bobs := e.open(withToken(bobToken))
				test.change(e)
				if closeReason(anns) != test.want || closeReason(bobs) != "" {
					t.Errorf("its request ended with %q, want %q; another client's with %q", closeReason(anns), test.want, closeReason(bobs))
				}
			})
		})
	}
}

func TestARevocationEndsTheClientsAccessRequests(t *testing.T) {
	// Without a match, the revocation covers only the name.
	e := newTestEnforcer(t, config.Client{Name: "ann"})
	e.revoke("ann")
	if !slices.Contains(e.grants.ended, "ann") {
		t.Errorf("the access requests of %q have ended", e.grants.ended)
	}
}

func TestARenamedClientIsRevokedUnderItsNewName(t *testing.T) {
	e := newTestEnforcer(t, clientWithToken("ann", annSum), clientWithToken("bob", bobSum))
	e.revoke("ann")
	e.reload(clientWithToken("anne", annSum), clientWithToken("robert", bobSum))
	for name, want := range map[string]bool{"anne": true, "robert": false} {
		if _, got := e.o.Access.Load().Revoked.Until[name]; got != want {
			t.Errorf("%s is revoked: %t", name, got)
		}
	}
}

func TestARequestEndsIfItsListenerNoLongerTrustsItsCertificate(t *testing.T) {
	ca := pki.NewAuthority("ca")
	chain := []*x509.Certificate{ca.Issue("ann", pki.Client()).Certificate, ca.Certificate}
	ann := config.Client{Name: "ann", Match: []identify.Match{{Certificate: &identify.CertificateMatch{CommonName: "ann"}}}}
	for name, test := range map[string]struct {
		listener string
		trusted  bool
		want     flight.CloseReason
	}{
		"its CA was removed":                     {"main", false, flight.CloseRemoved},
		"its CA was kept":                        {"main", true, ""},
		"its CA was removed at another listener": {"other", false, ""},
	} {
		e := newTestEnforcer(t, ann)
		request := e.open(&http.Request{TLS: &tls.ConnectionState{PeerCertificates: chain[:1], VerifiedChains: [][]*x509.Certificate{chain}}})
		e.EndCertificates(test.listener, func([]*x509.Certificate) bool { return test.trusted })
		if got := closeReason(request); got != test.want {
			t.Errorf("%s: ended with %q, want %q", name, got, test.want)
		}
	}
}
