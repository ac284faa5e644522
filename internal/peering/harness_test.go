package peering

import (
	"context"
	"errors"
	"net"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"
	"k8s.io/client-go/rest"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/balancer"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/gossip"
	"github.com/kuberelay/kuberelay/health"
	"github.com/kuberelay/kuberelay/internal/cluster"
	"github.com/kuberelay/kuberelay/internal/decision"
	"github.com/kuberelay/kuberelay/internal/run/stall"
	"github.com/kuberelay/kuberelay/internal/testing/leaktest"
)

func TestMain(m *testing.M) { leaktest.Main(m) }

// server is the API server that all hosts have, and that none contacts.
const server = "192.0.2.1:6443"

// host is a [Mesh] with what a daemon has around it.
type host struct {
	*Mesh
	t       testing.TB
	store   *decision.Store
	cluster *cluster.Cluster
	logs    *observer.ObservedLogs

	deciding sync.Mutex

	mu     sync.Mutex
	events []admin.Event // guarded by mu
}

// network is where hosts find each other.
type network struct {
	stateFiles map[string]string // by host; the others have none

	t       testing.TB
	keyFile string
	seed    string // the first host's address
}

func newNetwork(t testing.TB) *network {
	t.Helper()
	n := &network{t: t, keyFile: filepath.Join(t.TempDir(), "key")}
	if err := os.WriteFile(n.keyFile, []byte(gossip.NewKey()), 0o600); err != nil {
		t.Fatal(err)
	}
	return n
}

func (n *network) config(name string) gossip.Config {
	c := gossip.Config{BindAddress: "127.0.0.1:0", NodeName: name, SecretKeyFiles: []string{n.keyFile}}
	if n.seed != "" {
		c.Peers = []string{n.seed}
	}
	return c
}

// host starts a host with one cluster, named after it, and the client alice. What is
// decided first was decided before gossip was enabled.
func (n *network) host(name string, first ...func(*decision.Store) error) *host {
	n.t.Helper()
	core, logs := observer.New(zap.InfoLevel)
	h := &host{t: n.t, logs: logs}
	var err error
	if h.store, err = decision.Open(n.stateFiles[name], zap.NewNop(), stall.Subject{}); err != nil {
		n.t.Fatal(err)
	}
	for _, decide := range first {
		if err := decide(h.store); err != nil {
			n.t.Fatal(err)
		}
	}
	h.cluster = clusterOf(n.t, name)
	h.Mesh, err = New(n.config(name), Options{
		Log: zap.New(core), Registerer: prometheus.NewRegistry(), Decisions: h.store,
		Event: func(e admin.Event) {
			h.mu.Lock()
			defer h.mu.Unlock()
			h.events = append(h.events, e)
		},
		Decided: h.exchange,
		Effect:  func(decision.Target) decision.Effect { return decision.Effect{Ended: 2, Used: true} },
		Granted: func(request string) bool { return request == "known" },
		Self:    func() gossip.NodeInfo { return gossip.NodeInfo{Version: "v0-" + name, Started: time.Now()} },
		Load:    func() gossip.Load { return gossip.Load{InFlight: 3, Streams: 2} },
		Admin:   func() net.Addr { return nil },
	})
	if err != nil {
		n.t.Fatal(err)
	}
	h.know()
	if err := h.Start(n.t.Context()); err != nil {
		n.t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(context.Background())
	var work sync.WaitGroup
	h.Run(ctx, &work)
	n.t.Cleanup(func() {
		cancel()
		work.Wait()
		h.Stop()
	})
	if n.seed == "" {
		n.seed = h.Status().Peers[0].Address
	}
	return h
}

func (h *host) know() {
	h.Know([]*cluster.Cluster{h.cluster}, []string{"alice"})
	h.exchange()
	h.ObserveAll()
}

func (h *host) exchange() {
	h.deciding.Lock()
	defer h.deciding.Unlock()
	h.LogUnsent(h.Exchange())
}

// decide makes decisions and sends them. As [Mesh.Exchange] demands, no other exchange
// runs meanwhile: it would lose them.
func (h *host) decide(decisions func() error) {
	h.t.Helper()
	h.await("the first peer's decisions", h.joined.Load)
	h.deciding.Lock()
	defer h.deciding.Unlock()
	if err := errors.Join(decisions(), h.Exchange()); err != nil {
		h.t.Fatal(err)
	}
}

func clusterOf(t testing.TB, name string) *cluster.Cluster {
	t.Helper()
	c, err := cluster.New(cluster.Options{
		Config: config.Cluster{
			Name: name, Discovery: config.Discovery{Mode: config.DiscoverNone}, Balancer: balancer.DefaultConfig(), HealthCheck: health.DefaultConfig(),
			Connection: config.Connection{Load: func() (*rest.Config, error) { return &rest.Config{Host: "https://" + server}, nil }},
		},
		Log: zap.NewNop(), Metrics: admin.NewMetrics(admin.Build{}), StatusPulse: stall.Subject{}.Beat(""),
	})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	return c
}

func (h *host) await(what string, done func() bool) {
	h.t.Helper()
	deadline := time.After(time.Minute)
	tick := time.NewTicker(5 * time.Millisecond)
	defer tick.Stop()
	for !done() {
		select {
		case <-tick.C:
		case <-deadline:
			h.t.Fatalf("%s: not within a minute; status %+v", what, h.Status())
		}
	}
}

func (h *host) awaitEvent(kind, text string) {
	h.t.Helper()
	h.await("event "+text, func() bool {
		h.mu.Lock()
		defer h.mu.Unlock()
		return slices.ContainsFunc(h.events, func(e admin.Event) bool { return e.Kind == kind && e.Text == text })
	})
}

// peer is what the status says of another host.
func (h *host) peer(name string) (p admin.PeerStatus) {
	for _, listed := range h.Status().Peers {
		if listed.Name == name {
			p = listed
		}
	}
	return p
}
