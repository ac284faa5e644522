//go:build slow

package daemon_test

import (
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/kuberelay/kuberelay/balancer"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
)

// spread is what alice has open: a watch and a tunnel at each server.
type spread struct {
	*testdaemon.Shared
	watched []*fakeapi.Watch
	open    []testdaemon.OpenStreams
}

// startSpread runs a daemon that uses any of its servers for any request.
func startSpread(t *testing.T, n int, edit ...func(*testdaemon.Shared, *config.Configuration)) *spread {
	s := &spread{Shared: testdaemon.StartShared(t, n, append(edit, func(_ *testdaemon.Shared, cfg *config.Configuration) {
		cfg.Clusters[0].Balancer.Policy = balancer.PolicyRandom
		testdaemon.EndingStreams(cfg)
	})...), open: make([]testdaemon.OpenStreams, n)}
	s.Handle("GET "+testdaemon.PodExec, fakeapi.Upgrade(testdaemon.Greeting))
	for _, server := range s.Servers {
		s.watched = append(s.watched, server.Watch(testdaemon.Pods, fakeapi.Text(200, "fine")))
	}
	s.spread()
	return s
}

// spread opens watches and tunnels until there is one of each at every server.
func (s *spread) spread() {
	s.T.Helper()
	clear(s.open)
	for range 50 * len(s.open) {
		s.at("GET "+testdaemon.Pods, func(o *testdaemon.OpenStreams) { o.Watch = s.Watch(testdaemon.AliceToken) })
		s.at("GET "+testdaemon.PodExec, func(o *testdaemon.OpenStreams) {
			o.Tunnel = s.TunnelTo(testdaemon.AliceToken, testdaemon.PodExec, testdaemon.WebSocket)
		})
		if !slices.ContainsFunc(s.open, func(o testdaemon.OpenStreams) bool { return o.Watch == nil || o.Tunnel == nil }) {
			return
		}
	}
	s.T.Fatal("a server gets no requests")
}

// at notes what a request opens at the server that it reaches.
func (s *spread) at(pattern string, request func(*testdaemon.OpenStreams)) {
	var opened testdaemon.OpenStreams
	before := make([]int, len(s.Servers))
	for i, server := range s.Servers {
		before[i] = len(server.Requests(pattern))
	}
	request(&opened)
	for i, server := range s.Servers {
		switch {
		case len(server.Requests(pattern)) == before[i]:
		case opened.Watch != nil:
			s.open[i].Watch = opened.Watch
		default:
			s.open[i].Tunnel = opened.Tunnel
		}
	}
}

// wantOpen wants all to be open that is at these servers.
func (s *spread) wantOpen(servers ...int) {
	s.T.Helper()
	for _, i := range servers {
		s.open[i].Watch.WantOpen(func() { s.watched[i].Send("ADDED", map[string]any{}) })
		s.open[i].Tunnel.Echoes()
	}
}

// TestSharedReloadOfAClustersSettingsEndsNothing changes one after the other, while
// watches and tunnels are open at every server.
func TestSharedReloadOfAClustersSettingsEndsNothing(t *testing.T) {
	t.Parallel()
	r := startSpread(t, 2)
	added := fakeapi.New(t, fakeapi.Options{CA: r.Servers[0].CA})
	found := fakeapi.New(t, fakeapi.Options{CA: r.Servers[0].CA})
	for _, s := range append(slices.Clone(r.Servers), added, found) {
		s.Watch("/apis/discovery.k8s.io/v1/namespaces/default/endpointslices", nil) // which it answers itself
		s.SetEndpoints(r.Servers[0].Addr, found.Addr)
	}
	state := func(s *fakeapi.Server) string {
		for _, u := range r.Daemon.Status().Clusters[0].Upstreams {
			if u.ID == s.Addr {
				return u.State
			}
		}
		return "not listed"
	}
	var changes []func(*config.Cluster)
	for _, c := range []struct {
		name  string
		edit  func(*config.Cluster)
		takes func() bool // nil: other tests show that it takes effect
	}{
		{"a server", func(c *config.Cluster) { c.Servers = append(c.Servers, added.URL) }, func() bool { return state(added) == "READY" }},
		{"the interval of health checks", func(c *config.Cluster) { c.HealthCheck.Interval = time.Second }, nil},
		{"their thresholds", func(c *config.Cluster) { c.HealthCheck.UnhealthyThreshold, c.HealthCheck.HealthyThreshold = 5, 5 }, nil},
		{"their path", func(c *config.Cluster) { c.HealthCheck.Path = "/livez" }, func() bool { return added.Requests("GET /livez") != nil }},
		{"the breaker", func(c *config.Cluster) {
			c.Balancer.Breaker = balancer.BreakerConfig{ConsecutiveFailures: 9, FailureRatio: 0.9, MinRequests: 9, Window: time.Minute, OpenFor: time.Second, MaxOpenFor: time.Second}
		}, nil},
		{"streams", func(c *config.Cluster) { c.Streams.Resume = true }, nil},
		{"retries", func(c *config.Cluster) { c.Balancer.Retry = balancer.RetryConfig{MaxAttempts: 2, Budget: 0.1} }, nil},
		{"the policy", func(c *config.Cluster) { c.Balancer.Policy = balancer.PolicyRoundRobin }, func() bool { return r.Daemon.Status().Clusters[0].Policy == "round-robin" }},
		{"slow start", func(c *config.Cluster) { c.Balancer.SlowStart = 0 }, nil},
		{"the interval of the discovery", func(c *config.Cluster) { c.Discovery.Interval = time.Minute }, nil},
		{"discovery", func(c *config.Cluster) { c.Discovery.Mode = config.DiscoverEndpoints }, func() bool { return state(found) == "READY" }},
		{"discovery again", func(c *config.Cluster) { c.Discovery.Mode = config.DiscoverNone }, func() bool { return state(found) == "not listed" }},
	} {
		changes = append(changes, c.edit)
		r.Loads(func() (*config.Configuration, error) {
			cfg := r.Base()
			for _, edit := range changes {
				edit(&cfg.Clusters[0])
			}
			return cfg, cfg.Validate()
		})
		if changed, err := r.Daemon.Reload(t.Context()); err != nil || len(changed) != 1 || !strings.HasPrefix(changed[0], "cluster test changed (") {
			t.Fatalf("%s: changed %q, error %v", c.name, changed, err)
		}
		if c.takes != nil {
			r.Await(c.name+" has changed", c.takes)
		}
		r.wantOpen(0, 1)
		if t.Failed() {
			t.Fatalf("after a change of %s", c.name)
		}
	}
}

// A reload removes one of three servers. Its watches end at once, so that their clients begin
// new ones, and its tunnels end after the grace period.
func TestSharedRemovedServerEndsItsOwnStreams(t *testing.T) {
	t.Parallel()
	remove := func(t *testing.T, grace time.Duration) (r *spread, before time.Time) {
		r = startSpread(t, 3)
		before = time.Now()
		r.Reload(func(cfg *config.Configuration) {
			cfg.Clusters[0].Servers, cfg.Grace = cfg.Clusters[0].Servers[:1], grace
		})
		r.open[2].Watch.WantEnd()
		return r, before
	}
	t.Run("during the grace period", func(t *testing.T) {
		t.Parallel()
		r, _ := remove(t, time.Hour)
		r.open[2].Tunnel.Echoes()
		r.wantOpen(0, 1)
	})
	t.Run("after the grace period", func(t *testing.T) {
		t.Parallel()
		const grace = 500 * time.Millisecond
		r, before := remove(t, grace)
		r.open[2].Tunnel.Rest() // fails if the tunnel stays open
		if took := time.Since(before); took < grace {
			t.Errorf("the tunnel ended after %v, want at least %v", took, grace)
		}
		r.AwaitEvent("ResponseComplete", func(e testdaemon.Event) bool {
			return e.Annotations["kuberelay/close-reason"] == "reload" && e.Annotations["kuberelay/upstream"] == r.Servers[2].Addr
		})
		r.wantOpen(0, 1)
	})
}

// TestSharedServerOfAReplacedCluster removes a server, and then replaces the cluster by
// one that has the server: what is open there has nothing to do with the removal.
func TestSharedServerOfAReplacedCluster(t *testing.T) {
	t.Parallel()
	r := startSpread(t, 2, func(_ *testdaemon.Shared, cfg *config.Configuration) { cfg.Grace = 2 * time.Second })
	before := r.open[0].Tunnel // keeps the previous cluster for the grace time
	r.Reload(func(cfg *config.Configuration) { cfg.Clusters[0].Servers = nil })
	r.Reload(func(cfg *config.Configuration) { pointAt(&cfg.Clusters[0], r.Servers[0]) })
	r.spread()
	before.Rest() // fails when it stays open
	r.wantOpen(0, 1)
}

// TestSharedReloadsFailNoRequest has clients write without a pause while servers come
// and go and everything else of the cluster changes.
func TestSharedReloadsFailNoRequest(t *testing.T) {
	// Not parallel: its load would starve the other tests.
	r := testdaemon.StartShared(t, 3, func(_ *testdaemon.Shared, cfg *config.Configuration) {
		cfg.Grace = time.Minute // for the writes at a server that is removed
	})
	const reloads = 50
	var written atomic.Int64
	var writers sync.WaitGroup
	done := make(chan struct{})
	for n := range 8 {
		writers.Go(func() {
			for i := 0; ; i++ {
				select {
				case <-done:
					return
				default:
				}
				if err := write(r, []string{testdaemon.AliceToken, testdaemon.CarolToken}[n%2], fmt.Sprintf("%d-%d", n, i)); err != nil {
					t.Errorf("request %d of client %d: %v", i, n, err)
					return
				}
				written.Add(1)
			}
		})
	}
	for n := range reloads {
		before := written.Load()
		r.Loads(func() (*config.Configuration, error) {
			cfg := r.Base()
			c := &cfg.Clusters[0]
			c.Servers = c.Servers[n%3/2 : 1+n%2] // both, the first, the second or none
			c.HealthCheck.Interval = time.Second + time.Duration(n)*time.Millisecond
			c.Balancer.Policy = balancer.Policies()[n%4]
			c.Balancer.Breaker.Window = time.Duration(1+n%5) * time.Second
			return cfg, cfg.Validate()
		})
		if changed, err := r.Daemon.Reload(t.Context()); err != nil || len(changed) != 1 || !strings.HasPrefix(changed[0], "cluster test changed (") {
			t.Errorf("reload %d: changed %q, error %v", n, changed, err)
		}
		r.Await("requests between two reloads", func() bool { return t.Failed() || written.Load() >= before+8 })
	}
	close(done)
	writers.Wait()
	if got := r.Received("POST " + testdaemon.Pods); int64(got) < written.Load() || written.Load() < 8*reloads {
		t.Errorf("%d written, %d arrived", written.Load(), got)
	}
}

// write makes a request that is never sent again once a server has it.
func write(r *testdaemon.Shared, token, body string) error {
	req, err := http.NewRequestWithContext(r.T.Context(), http.MethodPost, r.URL+testdaemon.Pods, strings.NewReader(body))
	if err != nil {
		return err
	}
	req.Header.Set("Authorization", "Bearer "+token)
	resp, err := r.Client.Do(req)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	answer, err := io.ReadAll(resp.Body)
	if err == nil && resp.StatusCode != http.StatusOK {
		err = fmt.Errorf("%d %s", resp.StatusCode, answer)
	}
	return err
}

// TestSharedRequestsAtARemovedServer has two requests wait for an API server that is then
// removed: that is the operator's doing, and not for want of a credential of the client's.
func TestSharedRequestsAtARemovedServer(t *testing.T) {
	t.Parallel()
	r := testdaemon.StartShared(t, 2, func(_ *testdaemon.Shared, cfg *config.Configuration) {
		cfg.Grace = 100 * time.Millisecond
		cfg.Listeners = append(cfg.Listeners, config.DefaultListener("single", "127.0.0.1:0", "test"))
	})
	if err := r.Daemon.Drain("test", r.Servers[0].Addr, true); err != nil {
		t.Fatal(err)
	}
	r.Handle("POST "+testdaemon.Pods, fakeapi.Never())
	shared, single := r.Connect("proxy"), r.Connect("single")
	shared.Send(testdaemon.Lines("POST " + testdaemon.Pods + " HTTP/1.1\nHost: localhost\nContent-Length: 0" + testdaemon.Bearer(testdaemon.AliceToken)))
	single.Send(testdaemon.Lines("POST " + testdaemon.Pods + " HTTP/1.1\nHost: localhost\nContent-Length: 0"))
	r.Await("both requests", func() bool { return r.Received("POST "+testdaemon.Pods) == 2 })
	r.Reload(func(cfg *config.Configuration) { cfg.Clusters[0].Servers = nil })
	for name, w := range map[string]*testdaemon.Wire{"shared": shared, "single": single} {
		status := testdaemon.WantStatus(t, w.Receive("POST"), http.StatusBadGateway, metav1.StatusReasonInternalError)
		if !strings.Contains(status.Message, "API server was removed") {
			t.Errorf("%s: %s", name, status.Message)
		}
	}
}
