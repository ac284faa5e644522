package accesscontrol_test

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"net/http"
	"net/http/httptest"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/auth"
	"github.com/kuberelay/kuberelay/auth/header"
	"github.com/kuberelay/kuberelay/auth/identify"
	"github.com/kuberelay/kuberelay/auth/limit"
	"github.com/kuberelay/kuberelay/auth/policy"
	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
	"github.com/kuberelay/kuberelay/proxy"
	"github.com/kuberelay/kuberelay/proxy/accesscontrol"
	"github.com/kuberelay/kuberelay/proxy/flight"
	"github.com/kuberelay/kuberelay/proxy/forward"
)

const gateToken = "canary-gate-token"

// withheld are credentials that count how often they were asked for.
type withheld struct{ asked atomic.Int64 }

func (w *withheld) Lease(context.Context) (*auth.Lease, error) {
	w.asked.Add(1)
	return nil, &auth.UnavailableError{Name: "withheld", Err: forward.ErrNoUpstream}
}

func (w *withheld) Refused(context.Context, *auth.Lease) (*auth.Lease, error) {
	w.asked.Add(1)
	return nil, &auth.UnavailableError{Name: "withheld", Err: forward.ErrNoUpstream}
}

// record is how a request has ended.
type record struct {
	forward.Result
	ClosedBy flight.CloseReason
}

// noted is an observer that keeps what it hears.
type noted struct {
	mu      sync.Mutex
	denials []accesscontrol.Denial
	records []record
}

func (n *noted) Begin(*accesscontrol.Request) {}

func (n *noted) End(r *accesscontrol.Request) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.records = append(n.records, record{r.Result, r.ClosedBy})
}

func (n *noted) Denied(_ *http.Request, d accesscontrol.Denial) {
	n.mu.Lock()
	defer n.mu.Unlock()
	n.denials = append(n.denials, d)
}

func tokenMatch(token string) identify.Match {
	sum := sha256.Sum256([]byte(token))
	return identify.Match{TokenSHA256: hex.EncodeToString(sum[:])}
}

// accessFor is a generation in which the client may do what is edited into it.
func accessFor(t testing.TB, with forward.Credentials, edit func(*accesscontrol.Access, *accesscontrol.Grant)) *accesscontrol.Access {
	t.Helper()
	directory, err := identify.NewDirectory([]identify.Client{
		{Name: "alice", Match: []identify.Match{tokenMatch(gateToken)}},
	}, identify.Options{})
	if err != nil {
		t.Fatal(err)
	}
	all, err := policy.Compile(policy.Config{Name: "all", Rules: []policy.Rule{
		{Verbs: []string{"*"}, NonResourceURLs: []string{"*"}},
		{Verbs: []string{"*"}, APIGroups: []string{"*"}, Resources: []string{"*"}},
	}})
	if err != nil {
		t.Fatal(err)
	}
	grant := &accesscontrol.Grant{Cluster: testdaemon.NewCluster(nil), Credential: "withheld", Credentials: with, Policy: all, PolicyName: "all"}
	a := &accesscontrol.Access{
		Directory: directory,
		Clients: map[string]*accesscontrol.Client{"alice": {
			Name: "alice", Grants: map[string]*accesscontrol.Grant{"test": grant}, Limiter: limit.New(limit.DefaultConfig()), Seen: &accesscontrol.Seen{}, Surplus: &accesscontrol.Surplus{},
		}},
		Listeners: map[string]identify.Accepted{"shared": identify.NewAccepted([]identify.Method{identify.Bearer})},
	}
	if edit != nil {
		edit(a, grant)
	}
	return a
}

// A reload or a revocation comes after a request has read the generation and before
// the registry knows the request. The change's own look at the registry cannot find
// it, but the request must not go on if it is no longer allowed.
func TestRequestsAtTheGatesAreCheckedAgainstAChange(t *testing.T) {
	nothing, err := policy.Compile(policy.Config{Name: "nothing", Rules: []policy.Rule{{Verbs: []string{"get"}, NonResourceURLs: []string{"/nothing"}}}})
	if err != nil {
		t.Fatal(err)
	}
	as, err := header.NewAs(header.User{User: "another"})
	if err != nil {
		t.Fatal(err)
	}
	for name, c := range map[string]struct {
		edit   func(*accesscontrol.Access, *accesscontrol.Grant)
		code   int
		reason flight.CloseReason
	}{
		"a revocation": {func(a *accesscontrol.Access, _ *accesscontrol.Grant) {
			a.Revoked.Until = map[string]time.Time{"alice": {}}
		}, 401, flight.CloseRevoked},
		"a client that is removed":   {func(a *accesscontrol.Access, _ *accesscontrol.Grant) { clear(a.Clients) }, 401, flight.CloseRemoved},
		"a grant that is removed":    {func(a *accesscontrol.Access, _ *accesscontrol.Grant) { clear(a.Clients["alice"].Grants) }, 401, flight.CloseRemoved},
		"a listener that is removed": {func(a *accesscontrol.Access, _ *accesscontrol.Grant) { clear(a.Listeners) }, 401, flight.CloseRemoved},
		"a method that is removed":   {func(a *accesscontrol.Access, _ *accesscontrol.Grant) { a.Listeners["shared"] = identify.Accepted{} }, 401, flight.CloseRemoved},
		"a policy that is narrowed":  {func(_ *accesscontrol.Access, g *accesscontrol.Grant) { g.Policy = nothing }, 403, flight.ClosePolicy},
		"another credential":         {func(_ *accesscontrol.Access, g *accesscontrol.Grant) { g.Credentials = &withheld{} }, 403, flight.CloseCredential},
		"another user":               {func(_ *accesscontrol.Access, g *accesscontrol.Grant) { g.As = as }, 403, flight.ClosePolicy},
		"nothing that concerns it":   {nil, 503, ""},
		"a revocation that has ended": {func(a *accesscontrol.Access, _ *accesscontrol.Grant) {
			a.Revoked.Until = map[string]time.Time{"alice": time.Now().Add(-time.Hour)}
		}, 503, ""},
	} {
		t.Run(name, func(t *testing.T) {
			var (
				registry accesscontrol.Registry
				current  atomic.Pointer[accesscontrol.Access]
				recorder noted
				with     withheld
			)
			current.Store(accessFor(t, &with, nil))
			next := accessFor(t, &with, c.edit)
			h := proxy.NewHandler(proxy.Options{Name: "shared", Registry: &registry, Observer: &recorder, Shared: &accesscontrol.SharedOptions{
				Access: &current, Cluster: "test", Hosts: []string{"localhost"},
				Peer: func(*http.Request) *identify.Peer { // asked after the generation was read
					current.Store(next)
					if n := registry.Revoke(func(c *accesscontrol.Caller) error { return next.Review(c, time.Now()) }); n != 0 {
						t.Errorf("the change has found %d requests", n)
					}
					return &identify.Peer{Loopback: true}
				},
			}})
			r := httptest.NewRequestWithContext(t.Context(), http.MethodGet, "/version", nil)
			r.Host = "localhost"
			r.Header.Set("Authorization", "Bearer "+gateToken)
			w := httptest.NewRecorder()
			h.ServeHTTP(w, r)
			if w.Code != c.code {
				t.Errorf("answer %d %s, want %d", w.Code, w.Body, c.code)
			}
			asked := with.asked.Load()
			if passes := c.reason == ""; passes != (asked == 1) {
				t.Errorf("the credential was asked for %d times", asked)
			}
			if len(recorder.denials) != 0 || len(recorder.records) != 1 || recorder.records[0].ClosedBy != c.reason {
				t.Errorf("recorded %+v and %+v, want one request, ended as %q", recorder.denials, recorder.records, c.reason)
			}
			if registry.Len() != 0 {
				t.Errorf("%d requests are left in the registry", registry.Len())
			}
		})
	}
}

// requestAt sends a request with a bearer token to a shared listener's handler.
func requestAt(t *testing.T, h *proxy.Handler, token string) *httptest.ResponseRecorder {
	t.Helper()
	r := httptest.NewRequestWithContext(t.Context(), http.MethodGet, "/version", nil)
	r.Host = "localhost"
	r.Header.Set("Authorization", "Bearer "+token)
	w := httptest.NewRecorder()
	h.ServeHTTP(w, r)
	return w
}

// The handler may still be the one from before a reload. It must not accept evidence
// that the new generation does not accept at its listener.
func TestAReloadChangesTheAcceptedCredentialsAtOnce(t *testing.T) {
	var current atomic.Pointer[accesscontrol.Access]
	var with withheld
	current.Store(accessFor(t, &with, func(a *accesscontrol.Access, _ *accesscontrol.Grant) {
		a.Listeners["shared"] = identify.NewAccepted([]identify.Method{identify.OIDC})
	}))
	h := proxy.NewHandler(proxy.Options{Name: "shared", Registry: &accesscontrol.Registry{}, Observer: &noted{}, Shared: &accesscontrol.SharedOptions{
		Access: &current, Cluster: "test", Hosts: []string{"localhost"},
		Peer: func(*http.Request) *identify.Peer { return &identify.Peer{Loopback: true} },
	}})
	if w := requestAt(t, h, gateToken); w.Code != 401 || with.asked.Load() != 0 {
		t.Errorf("answer %d %s, the credential asked for %d times", w.Code, w.Body, with.asked.Load())
	}
}
