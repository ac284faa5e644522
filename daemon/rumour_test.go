//go:build slow

package daemon_test

import (
	"net/http"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/daemon"
	"github.com/kuberelay/kuberelay/gossip"
	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
)

// startAs starts a daemon with a configuration that is changed first.
func (h *hosts) startAs(name string, change func(*config.Configuration), clients ...string) *testdaemon.Relay {
	h.t.Helper()
	cfg := h.configuration(name, clients...)
	change(cfg)
	d, err := daemon.New(cfg, daemon.Options{})
	if err != nil {
		h.t.Fatal(err)
	}
	r := &testdaemon.Relay{T: h.t, Servers: h.servers, Daemon: d, Client: http.DefaultClient}
	h.t.Cleanup(func() { h.stop(r) })
	if err := d.Start(h.t.Context()); err != nil {
		h.t.Fatal(err)
	}
	r.URL = "http://" + d.Addr("proxy").String()
	return r
}

// TestOnePeersWordRefusesNoTraffic: a host that starts while its only peer has
// lost all API servers serves from the first request on, and prefers what the
// peer can reach.
func TestOnePeersWordRefusesNoTraffic(t *testing.T) {
	t.Parallel()
	for name, states := range map[string][2]gossip.State{
		"everything is DOWN":          {gossip.StateDown, gossip.StateDown},
		"everything is MISCONFIGURED": {gossip.StateMisconfigured, gossip.StateMisconfigured},
		"one is DOWN":                 {gossip.StateDown, gossip.StateReady},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			h := newHosts(t, 2)
			probed := make(chan struct{}) // no probe is answered before
			for _, s := range h.servers {
				s.Handle("GET /readyz", http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
					select {
					case <-probed:
					case <-r.Context().Done():
					}
				}))
			}
			defer close(probed)
			sick := h.peer("sick")
			for i, s := range h.servers {
				h.says(sick, s, states[i])
			}
			// What it says last is heard last.
			if _, err := sick.Decide(gossip.Decision{Kind: gossip.Revoke, Target: gossip.ClientID("bob"), On: true}); err != nil {
				t.Fatal(err)
			}
			b := h.startAs("b", func(c *config.Configuration) { c.Clusters[0].HealthCheck.Timeout = time.Minute }, "alice", "bob")
			h.eventually("all that the peer says", b, revoked("bob", true))
			for range 20 {
				if got := code(b, testdaemon.Pods, "token-of-alice"); got != http.StatusOK {
					t.Fatalf("HTTP %d, want 200", got)
				}
			}
			if n := len(h.servers[0].Requests("GET " + testdaemon.Pods)); states[1] == gossip.StateReady && n > 0 {
				t.Errorf("%d requests went to the server that the peer sees DOWN, with one that it sees READY", n)
			}
		})
	}
}

// When a peer reports a DOWN server as READY, the server is probed at once, and not at the end
// of its back-off.
func TestAPeersReadyReportEndsABackOffEarly(t *testing.T) {
	t.Parallel()
	h := newHosts(t, 2)
	peer, server := h.peer("peer"), h.servers[1]
	b := h.start("b", "alice")
	h.eventually("the peer", b, sees(1))
	b.AwaitState(1, "READY")
	server.Down()
	b.AwaitState(1, "DOWN")
	// nextPause waits for the next probe, and returns the time since the one before.
	var last time.Time
	nextPause := func() time.Duration {
		before := last
		b.Await("the next probe", func() bool { last = b.State(1).LastProbe; return last.After(before) })
		return last.Sub(before)
	}
	nextPause()
	// The back-off grows to about two seconds. A busy machine can delay the report by as much,
	// so the test tries again until a pause is short. Without the report, none would be.
	b.Await("a pause that the peer's report has shortened", func() bool {
		h.says(peer, server, gossip.StateDown)
		b.Await("a long back-off", func() bool { return nextPause() > 1500*time.Millisecond })
		h.says(peer, server, gossip.StateReady)
		return nextPause() < 750*time.Millisecond
	})
	server.Up()
	b.AwaitState(1, "READY")
}
