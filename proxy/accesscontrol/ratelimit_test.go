package accesscontrol_test

import (
	"net/http"
	"net/http/httptest"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/auth/identify"
	"github.com/kuberelay/kuberelay/auth/limit"
	"github.com/kuberelay/kuberelay/auth/policy"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/hosts"
	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
	"github.com/kuberelay/kuberelay/proxy"
	"github.com/kuberelay/kuberelay/proxy/accesscontrol"
)

// A client asks again and again for what it may not have. Beyond its burst the answer
// is 429, before anything else is checked.
func TestRefusedRequestsCountForTheRate(t *testing.T) {
	uid := uint32(1001)
	for name, c := range map[string]struct {
		method, path string
		edit         func(*http.Request)
		first        int
	}{
		"an unknown cluster":        {http.MethodGet, "/clusters/none/version", nil, 403},
		"a path that is no request": {http.MethodGet, "/api/v1/watch", nil, 400},
		"impersonation":             {http.MethodGet, "/version", func(r *http.Request) { r.Header.Set("Impersonate-User", "root") }, 403},
		"no credential":             {http.MethodGet, "/version", nil, 503},
		"a token":                   {http.MethodPost, accesscontrol.CredentialPath, func(r *http.Request) { r.Header.Del("Authorization") }, 200},
	} {
		t.Run(name, func(t *testing.T) {
			var (
				current  atomic.Pointer[accesscontrol.Access]
				recorder noted
				with     withheld
			)
			current.Store(accessFor(t, &with, func(a *accesscontrol.Access, _ *accesscontrol.Grant) {
				directory, err := identify.NewDirectory([]identify.Client{{Name: "alice", Match: []identify.Match{
					tokenMatch(gateToken), {UID: &uid},
				}}}, identify.Options{})
				if err != nil {
					t.Fatal(err)
				}
				a.Directory = directory
				a.Listeners["shared"] = identify.NewAccepted([]identify.Method{identify.Bearer, identify.UID})
				a.Clients["alice"].Limiter = limit.New(limit.Config{RequestsPerSecond: 0.001, Burst: 1})
			}))
			h := proxy.NewHandler(proxy.Options{Name: "shared", Registry: &accesscontrol.Registry{}, Observer: &recorder, Shared: &accesscontrol.SharedOptions{
				Access: &current, Cluster: "test", Hosts: []string{"localhost"},
				Peer: func(*http.Request) *identify.Peer { return &identify.Peer{Unix: true, UIDKnown: true, UID: uid} },
				Mint: func(string, uint32) (string, time.Time) { return "minted", time.Now() },
			}})
			for n := range 20 {
				r := httptest.NewRequestWithContext(t.Context(), c.method, c.path, nil)
				r.Host = "localhost"
				r.Header.Set("Authorization", "Bearer "+gateToken)
				if c.edit != nil {
					c.edit(r)
				}
				w := httptest.NewRecorder()
				h.ServeHTTP(w, r)
				want := http.StatusTooManyRequests
				if n == 0 {
					want = c.first
				}
				if w.Code != want {
					t.Fatalf("request %d: answer %d %s, want %d", n, w.Code, w.Body, want)
				}
			}
			if n := current.Load().Clients["alice"].Limiter.Usage().InFlight; n != 0 {
				t.Errorf("%d requests count as under way", n)
			}
			if last := recorder.denials[len(recorder.denials)-1]; last.Client != "alice" {
				t.Errorf("the last denial is %+v, want one of alice", last)
			}
		})
	}
}

func TestADeniedRequestDoesNotCountAsOpen(t *testing.T) {
	t.Parallel()
	r := testdaemon.StartShared(t, 1, func(_ *testdaemon.Shared, cfg *config.Configuration) {
		testdaemon.ClientOf(cfg, "bob").Limits = limit.Config{MaxInFlight: 1, MaxWatches: 1, MaxUpgrades: 1}
	})
	const head = " HTTP/1.1\nHost: localhost"
	for kind, request := range map[string]string{
		"a list":          "GET " + testdaemon.Secrets + head,
		"a watch":         "GET " + testdaemon.Secrets + "?watch=1" + head,
		"an exec session": "GET " + testdaemon.PodExec + head + testdaemon.WebSocket,
	} {
		for n := range 3 {
			if got := r.Ask(t, request+testdaemon.Bearer(testdaemon.BobToken)); got.Code != http.StatusForbidden {
				t.Errorf("%s, attempt %d: got %d %s, want 403", kind, n+1, got.Code, got.Body)
			}
		}
	}
}

// The client has given up the stream's earlier attempt, which must stop counting towards its limits.
func TestAReopenedStreamIsReportedEvenIfItIsDenied(t *testing.T) {
	nothing, err := policy.Compile(policy.Config{Name: "nothing", Rules: []policy.Rule{{Verbs: []string{"get"}, NonResourceURLs: []string{"/nothing"}}}})
	if err != nil {
		t.Fatal(err)
	}
	var current atomic.Pointer[accesscontrol.Access]
	current.Store(accessFor(t, &withheld{}, func(_ *accesscontrol.Access, g *accesscontrol.Grant) { g.Policy = nothing }))
	var reported []hosts.Stream
	h := proxy.NewHandler(proxy.Options{Name: "shared", Registry: &accesscontrol.Registry{}, Observer: &noted{}, Shared: &accesscontrol.SharedOptions{
		Access: &current, Cluster: "test", Hosts: []string{"localhost"},
		Peer:     func(*http.Request) *identify.Peer { return &identify.Peer{Loopback: true} },
		Reopened: func(s hosts.Stream) { reported = append(reported, s) },
	}})
	send := func(target string, s hosts.Stream) {
		r := httptest.NewRequestWithContext(t.Context(), http.MethodGet, target, nil)
		r.Host = "localhost"
		r.Header.Set("Authorization", "Bearer "+gateToken)
		r.Header.Set(hosts.AttemptHeader, hosts.Attempt{Stream: s}.String())
		w := httptest.NewRecorder()
		h.ServeHTTP(w, r)
		if w.Code != http.StatusForbidden {
			t.Errorf("%s: got %d %s, want 403", target, w.Code, w.Body)
		}
	}
	reopened := hosts.Stream{ID: 1, Attempt: 1}
	send(testdaemon.Pods+"?watch=1", hosts.Stream{ID: 1})
	send(testdaemon.Pods+"?watch=1", reopened)
	send(testdaemon.Pods, hosts.Stream{ID: 2, Attempt: 1})
	if !slices.Equal(reported, []hosts.Stream{reopened}) {
		t.Errorf("reported %v, want only %v", reported, reopened)
	}
}
