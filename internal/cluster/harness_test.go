package cluster

import (
	"context"
	"slices"
	"sync"
	"testing"
	"time"

	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"
	"k8s.io/client-go/rest"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/balancer"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/health"
	"github.com/kuberelay/kuberelay/internal/run/stall"
	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
	"github.com/kuberelay/kuberelay/internal/testing/leaktest"
	"github.com/kuberelay/kuberelay/internal/testing/testnet"
	"github.com/kuberelay/kuberelay/proxy/upstream"
)

func TestMain(m *testing.M) { leaktest.Main(m) }

// cluster is a [Cluster] that records its logs and the calls of its hooks.
type cluster struct {
	*Cluster
	t    testing.TB
	logs *observer.ObservedLogs

	mu     sync.Mutex
	called []string // like "cut 127.0.0.1:6443"; guarded by mu
	events []admin.Event
}

func (c *cluster) note(call string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.called = append(c.called, call)
}

// await waits until a condition holds.
func (c *cluster) await(what string, done func() bool) {
	c.t.Helper()
	deadline := time.After(time.Minute)
	tick := time.NewTicker(5 * time.Millisecond)
	defer tick.Stop()
	for !done() {
		select {
		case <-tick.C:
		case <-deadline:
			c.t.Fatalf("%s: not within a minute; hooks: %v", what, c.called)
		}
	}
}

// awaitCall waits until a hook was called.
func (c *cluster) awaitCall(call string) {
	c.t.Helper()
	c.await(call, func() bool {
		c.mu.Lock()
		defer c.mu.Unlock()
		return slices.Contains(c.called, call)
	})
}

// awaitState waits until the status shows an upstream in a state.
func (c *cluster) awaitState(id, state string) {
	c.t.Helper()
	c.await(id+" is "+state, func() bool {
		wait := c.Status()
		s, _ := wait()
		return slices.ContainsFunc(s.Upstreams, func(u admin.UpstreamStatus) bool { return u.ID == id && u.State == state })
	})
}

// build creates a cluster without starting it.
func build(t testing.TB, load func() (*rest.Config, error), edit ...func(*Options)) *cluster {
	t.Helper()
	core, logs := observer.New(zap.DebugLevel)
	c := &cluster{t: t, logs: logs}
	noting := func(name string) func(context.Context, string) {
		return func(_ context.Context, id string) { c.note(name + " " + id) }
	}
	o := Options{
		Config: config.Cluster{
			Name: "test", Connection: config.Connection{Load: load},
			Discovery: config.Discovery{Mode: config.DiscoverNone}, Balancer: balancer.DefaultConfig(),
			HealthCheck: health.DefaultConfig(),
		},
		Log: zap.New(core), Metrics: admin.NewMetrics(admin.Build{}), Version: "v0-test", Credential: "test",
		StatusPulse: stall.Subject{}.Beat(""),
		Hooks: Hooks{
			Event: func(e admin.Event) {
				c.mu.Lock()
				defer c.mu.Unlock()
				c.events = append(c.events, e)
			},
			Changed: func() { c.note("changed") }, Reconnected: func() { c.note("reconnected") },
			Observed: func(key string) { c.note("observed " + key) },
			SharesCA: func() bool { return false },
			Stalled:  func(time.Duration) []*upstream.Upstream { return nil },
			Abandon:  func(id string) int { c.note("abandon " + id); return 1 },
			Cut:      noting("cut"), Drain: noting("drain"),
			Removed: func(_ context.Context, id, path string) { c.note("removed " + id + path) },

			ResetPassthrough: func(_ context.Context, id string) int { c.note("reset " + id); return 1 },
			EndStale:         func(_ context.Context, id, _ string) int { c.note("end stale " + id); return 1 },
			MoveWatches:      func(_ context.Context, id string) int { c.note("move watches " + id); return 1 },
		},
	}
	for _, e := range edit {
		e(&o)
	}
	if o.Dial == nil && testnet.Simulated(t) {
		o.Dial, o.Lookup = testnet.Dialer(t), testnet.Lookup
	}
	built, err := New(o)
	if err != nil {
		t.Fatal(err)
	}
	c.Cluster = built
	t.Cleanup(func() {
		closed := make(chan struct{})
		go func() { built.Close(); close(closed) }()
		select {
		case <-closed:
		case <-time.After(time.Minute):
			t.Error("the cluster does not close")
		}
	})
	return c
}

// unstarted returns a cluster of one server that is never contacted.
func unstarted(t testing.TB) (c *cluster, id string) {
	t.Helper()
	return build(t, func() (*rest.Config, error) {
		return &rest.Config{Host: "https://192.0.2.1:6443"}, nil
	}), "192.0.2.1:6443"
}

// run starts a cluster of fake API servers, the first of which is the kubeconfig's.
func run(t testing.TB, servers []*fakeapi.Server, edit ...func(*Options)) *cluster {
	t.Helper()
	c := buildWithServers(t, servers, edit...)
	c.Start(t.Context())
	return c
}

// buildWithServers is like run, but starts nothing.
func buildWithServers(t testing.TB, servers []*fakeapi.Server, edit ...func(*Options)) *cluster {
	t.Helper()
	load := func() (*rest.Config, error) {
		return &rest.Config{Host: servers[0].URL, CAData: servers[0].CAPEM}, nil
	}
	return build(t, load, append([]func(*Options){func(o *Options) {
		for _, s := range servers[1:] {
			o.Config.Servers = append(o.Config.Servers, s.URL)
		}
	}}, edit...)...)
}

// servers starts n fake API servers of one cluster.
func servers(t testing.TB, n int) (all []*fakeapi.Server) {
	ca := fakeapi.NewCA(t)
	for range n {
		all = append(all, fakeapi.New(t, fakeapi.Options{CA: ca}))
	}
	return all
}
