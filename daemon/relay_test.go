//go:build slow

package daemon_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/audit"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/daemon"
	"github.com/kuberelay/kuberelay/health"
	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
	"github.com/kuberelay/kuberelay/internal/testing/firewall"
	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
	"github.com/kuberelay/kuberelay/proxy/hedge"
)

// relayingHosts are hosts with relays, each behind a firewall of its own.
type relayingHosts struct {
	*hosts
	ca *fakeapi.CA
}

type relayingHost struct {
	*testdaemon.Relay
	firewall *firewall.Firewall
	config   *config.Configuration
	file     *atomic.Pointer[config.Configuration] // what a reload reads; at first config
}

func newRelayingHosts(t *testing.T) *relayingHosts {
	return &relayingHosts{newHosts(t, 2), fakeapi.NewCA(t)}
}

func (h *relayingHosts) addresses() (all []string) {
	for _, s := range h.servers {
		all = append(all, s.Addr)
	}
	return all
}

// start runs a host whose way to the API servers begins with a rule.
func (h *relayingHosts) start(name string, rule firewall.Rule, edit ...func(*config.Configuration)) relayingHost {
	h.t.Helper()
	cfg := h.configuration(name, "alice")
	cfg.Clusters[0].Name, cfg.Listeners[0].Cluster, cfg.Clients[0].Grants[0].Cluster = "prod", "prod", "prod"
	cfg.Clusters[0].Hedge = hedge.DefaultConfig()
	cfg.Clusters[0].Balancer.Retry.HoldWhenAllDown = time.Minute // on a busy machine, a route takes seconds to open
	for _, e := range edit {
		e(cfg)
	}
	cfg.Audit = audit.DefaultConfig()
	cfg.Audit.File = h.file(name+".audit", "")
	files := &cfg.Gossip.Relay
	files.BindAddress = "127.0.0.1:0"
	files.CertFile, files.KeyFile, files.CAFile = h.ca.RelayFiles(h.t, name)
	f := new(firewall.Firewall)
	f.Set(rule, h.addresses()...)
	file := new(atomic.Pointer[config.Configuration])
	file.Store(cfg)
	core, logs := observer.New(zap.InfoLevel)
	d, err := daemon.New(cfg, daemon.Options{
		Log: zap.New(core).Named(name), Dial: f.Dial, ConfigFile: h.file(name+".yaml", ""),
		Load: func() (*config.Configuration, error) { return file.Load(), nil },
	})
	if err != nil {
		h.t.Fatal(err)
	}
	r := testdaemon.Of(h.t, d, h.servers, logs)
	if err := d.Start(h.t.Context()); err != nil {
		h.t.Fatal(err)
	}
	r.URL = "http://" + d.Addr("proxy").String()
	h.seedWith(r)
	return relayingHost{r, f, cfg, file}
}

// reaches holds once the READY routes of the cluster go through exactly these peers; "" is direct.
func reaches(peers ...string) func(admin.Status) bool {
	return func(s admin.Status) bool {
		var through []string
		for _, u := range s.Clusters[0].Upstreams {
			if u.State == "READY" {
				through = append(through, u.Through)
			}
		}
		slices.Sort(through)
		return slices.Equal(slices.Compact(through), peers)
	}
}

// offered holds once n peers have a relay that accepts this host, and see both servers READY.
func offered(n int) func(admin.Status) bool {
	return func(s admin.Status) bool {
		ready := 0
		for _, p := range s.Peers {
			for _, o := range p.Observations {
				if !p.Self && o.State == "READY" {
					ready++
				}
			}
		}
		return ready == 2*n && len(s.Relay.Peers) == n && !slices.ContainsFunc(s.Relay.Peers, func(p admin.RelayPeerStatus) bool { return p.Error != "" })
	}
}

// streamsThrough holds once the only stream is at a route through one of the peers; "" is direct.
func streamsThrough(peers ...string) func(admin.Status) bool {
	return func(s admin.Status) bool {
		busy := slices.DeleteFunc(s.Clusters[0].Upstreams, func(u admin.UpstreamStatus) bool { return u.Streams == 0 })
		return len(busy) == 1 && slices.Contains(peers, busy[0].Through)
	}
}

// keepReading sends reads until stop is called. Each must succeed. Only a few are in flight: on a
// busy machine, the handshakes of more would starve the probes of all hosts in this process.
func (r relayingHost) keepReading() (stop func()) {
	var all sync.WaitGroup
	var longest atomic.Int64
	done, inFlight := make(chan struct{}), make(chan struct{}, 3)
	all.Go(func() {
		tick := time.NewTicker(100 * time.Millisecond)
		defer tick.Stop()
		for {
			select {
			case <-done:
				return
			case began := <-tick.C:
				if len(inFlight) == cap(inFlight) {
					continue
				}
				inFlight <- struct{}{}
				all.Go(func() {
					defer func() { <-inFlight }()
					if got := r.Do(http.MethodGet, testdaemon.Pods, "", "Authorization", "Bearer token-of-alice"); got.Code != http.StatusOK || got.Body != "fine" {
						r.T.Errorf("a read got %d %q, %v", got.Code, got.Body, got.Err)
					}
					longest.Store(max(longest.Load(), int64(time.Since(began))))
				})
			}
		}
	})
	return sync.OnceFunc(func() {
		close(done)
		all.Wait()
		r.T.Logf("the longest read took %v", time.Duration(longest.Load()))
	})
}

func TestHostThatIsCutOffGoesThroughPeers(t *testing.T) {
	// Not parallel: a notices hung connections by the default timeout of its probes. The same two
	// seconds have to suffice for the two handshakes of a route through a peer.
	const watched = "/api/v1/namespaces/team-b/pods"
	for name, rule := range map[string]firewall.Rule{"packets are dropped": firewall.Drop, "connections are refused": firewall.Refuse} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			h := newRelayingHosts(t)
			history := fakeapi.NewHistory(t)
			for _, s := range h.servers {
				history.Serve(s, watched)
			}
			a := h.start("a", firewall.Open, func(cfg *config.Configuration) { cfg.Clusters[0].HealthCheck = health.DefaultConfig() })
			b, c := h.start("b", firewall.Open), h.start("c", firewall.Open)
			h.eventually("b and c offer their relays", a.Relay, offered(2))
			_, body := a.Watch(t.Context(), watched+"?watch=1&resourceVersion=100", "Authorization", "Bearer token-of-alice")
			watch := json.NewDecoder(body)
			wantEvent(t, watch, history.Happen("ADDED", "p"))
			stop := a.keepReading()
			defer stop()
			step := func(what string, routes ...string) {
				t.Helper()
				began, meanwhile := time.Now(), history.Happen("MODIFIED", "p")
				h.eventually(what, a.Relay, reaches(routes...))
				t.Logf("%s after %v", what, time.Since(began))
				h.eventually(what+": the watch has moved", a.Relay, streamsThrough(routes...))
				wantEvent(t, watch, meanwhile)
				wantEvent(t, watch, history.Happen("MODIFIED", "p"))
			}

			a.firewall.Set(rule, h.addresses()...)
			step("a goes through b and c", "b", "c")
			if a.Metric(`kuberelay_relayed_connections{cluster="prod",peer="b"}`) == 0 || b.Metric(`kuberelay_relay_bytes_total{direction="to_peer",peer="a"}`) == 0 {
				t.Error("the metrics show nothing of the route through b")
			}
			h.eventually("b sees how a reaches the servers", b.Relay, func(s admin.Status) bool {
				return slices.ContainsFunc(s.Peers, func(p admin.PeerStatus) bool {
					return p.Name == "a" && len(p.Observations) > 0 && p.Observations[0].Through != ""
				})
			})

			a.firewall.Set(firewall.Drop, b.Daemon.Status().Relay.Address)
			step("b is silent", "c")

			a.firewall.Set(firewall.Open, h.addresses()...)
			step("a goes directly again", "")
			a.AwaitMetric(`kuberelay_relayed_connections{cluster="prod",peer="c"}`, "0")
			c.AwaitMetric(`kuberelay_relay_served_connections{cluster="prod",peer="a"}`, "0")
			stop()

			events := fmt.Sprint(a.Daemon.Status().Events)
			for _, want := range []string{"requests go through b, c", "requests go directly again"} {
				if !strings.Contains(events, want) {
					t.Errorf("no event %q in %s", want, events)
				}
			}
			a.Await("the audit log names the peer", func() bool {
				log, err := os.ReadFile(a.config.Audit.File)
				return err == nil && strings.Contains(string(log), `"kuberelay/through":"c"`)
			})
		})
	}
}

func TestHostThatStartsCutOffIsServedUntilItsLastPeerStops(t *testing.T) {
	t.Parallel()
	h := newRelayingHosts(t)
	b, c := h.start("b", firewall.Open), h.start("c", firewall.Open)
	a := h.start("a", firewall.Drop, func(cfg *config.Configuration) {
		cfg.Clusters[0].HealthCheck.Timeout = 5 * time.Second // no route is used until the first probe has timed out
	})
	h.eventually("a goes through b and c", a.Relay, reaches("b", "c"))
	stop := a.keepReading()
	defer stop()

	h.stop(b.Relay)
	h.eventually("a goes through c", a.Relay, reaches("c"))
	stop()
	// Without these changes, the rest would wait for three more probes and for the held request.
	a.firewall.Set(firewall.Refuse, h.addresses()...)
	next := *a.config
	next.Clusters = slices.Clone(next.Clusters)
	next.Clusters[0].Balancer.Retry.HoldWhenAllDown = 10 * time.Millisecond
	a.file.Store(&next)
	if _, err := a.Daemon.Reload(t.Context()); err != nil {
		t.Fatal(err)
	}
	h.stop(c.Relay)
	h.eventually("a has no route", a.Relay, func(s admin.Status) bool { return !s.Clusters[0].Ready })
	got := a.Do(http.MethodGet, testdaemon.Pods, "", "Authorization", "Bearer token-of-alice")
	if got.Code != http.StatusServiceUnavailable || !strings.Contains(got.Body, "API server") {
		t.Errorf("without a route: %d %q, want a 503 that says why", got.Code, got.Body)
	}
}

func TestDrainHoldsForRoutesThroughPeers(t *testing.T) {
	t.Parallel()
	h := newRelayingHosts(t)
	h.start("b", firewall.Open)
	a := h.start("a", firewall.Refuse)
	h.eventually("a reaches both servers through b", a.Relay, func(s admin.Status) bool {
		return len(slices.DeleteFunc(s.Clusters[0].Upstreams, func(u admin.UpstreamStatus) bool { return u.State != "READY" })) == 2
	})
	for i, drained := range h.servers {
		if err := a.Daemon.Drain("prod", drained.Addr, true); err != nil {
			t.Fatal(err)
		}
		// The drained server is the last resort if the other route takes over two seconds to connect.
		// Only that excuses a request to it.
		const timeouts = `kuberelay_upstream_requests_total{cluster="prod",outcome="connect",upstream="%s through b"}`
		failed, try := fmt.Sprintf(timeouts, h.servers[1-i].Addr), 0
		a.Await("a request that connects in time", func() bool {
			try++
			before, mark := a.Metric(failed), fmt.Sprint("drained-", i, "-", try)
			got := a.Do(http.MethodGet, testdaemon.Pods, "", "Authorization", "Bearer token-of-alice", testdaemon.MarkHeader, mark)
			if a.Metric(failed) > before {
				return false
			}
			if seen := (&testdaemon.Relay{Servers: []*fakeapi.Server{drained}}).Seen(mark); got.Code != http.StatusOK || len(seen) > 0 {
				t.Errorf("%d %q; the drained server %s got %d requests", got.Code, got.Body, drained.Addr, len(seen))
			}
			return true
		})
		if err := a.Daemon.Drain("prod", drained.Addr, false); err != nil {
			t.Fatal(err)
		}
	}
}

func TestReloadReadsTheRelaysFilesAgain(t *testing.T) {
	t.Parallel()
	h := newRelayingHosts(t)
	b := h.start("b", firewall.Open)
	a := h.start("a", firewall.Refuse)
	h.eventually("a goes through b", a.Relay, reaches("b"))

	files := b.config.Gossip.Relay
	cert, key, ca := fakeapi.NewCA(t).RelayFiles(t, "b")
	replace := func(with, file string) {
		if err := os.Rename(with, file); err != nil {
			t.Fatal(err)
		}
	}
	replace(ca, files.CAFile)
	if _, err := b.Daemon.Reload(t.Context()); err == nil || !strings.Contains(err.Error(), "gossip.relay.certFile") {
		t.Fatalf("a reload with an authority that does not verify the certificate: %v", err)
	}
	replace(cert, files.CertFile)
	replace(key, files.KeyFile)
	if _, err := b.Daemon.Reload(t.Context()); err != nil {
		t.Fatal(err)
	}
	h.eventually("a has lost its route, and says why", a.Relay, func(s admin.Status) bool {
		return !s.Clusters[0].Ready && strings.Contains(s.Clusters[0].Reason, "gossip.relay.caFile")
	})
}

func TestAReloadEndsRelayedConnectionsToWhatItRemoves(t *testing.T) {
	t.Parallel()
	h := newRelayingHosts(t)
	b, a := h.start("b", firewall.Open), h.start("a", firewall.Refuse)
	h.eventually("a goes through b", a.Relay, reaches("b"))
	const refusals = `kuberelay_relay_refusals_total{reason="not_in_pool"}`
	reload := func(cluster string) {
		t.Helper()
		next := *b.config
		next.Clusters, next.Listeners, next.Clients = slices.Clone(next.Clusters), slices.Clone(next.Listeners), slices.Clone(next.Clients)
		next.Clients[0].Grants = slices.Clone(next.Clients[0].Grants)
		next.Clusters[0].Name, next.Listeners[0].Cluster, next.Clients[0].Grants[0].Cluster = cluster, cluster, cluster
		b.file.Store(&next)
		if _, err := b.Daemon.Reload(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
	if reload("prod"); b.Metric(refusals) != 0 {
		t.Error("a reload that removes nothing has ended a connection")
	}
	if reload("other"); b.Metric(refusals) == 0 {
		t.Error("the reload has ended no connection")
	}
	h.eventually("b relays nothing", b.Relay, func(s admin.Status) bool { return s.Relay.Connections == 0 })
}
