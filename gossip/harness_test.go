package gossip

import (
	"fmt"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	dto "github.com/prometheus/client_model/go"

	"github.com/kuberelay/kuberelay/gossip/transport"
	"github.com/kuberelay/kuberelay/gossip/wire"
	"github.com/kuberelay/kuberelay/internal/testing/polling"
)

// simulate runs a test in virtual time: it waits for no clock, and everything between
// two events takes no time.
func simulate(t *testing.T, test func(t *testing.T)) {
	t.Helper()
	synctest.Test(t, func(t *testing.T) {
		// memberlist does not wait for the probe that is under way when it ends.
		t.Cleanup(func() { time.Sleep(10 * time.Second) })
		test(t)
	})
}

// facts returns how many facts of all nodes n knows.
func (n *node) facts() int {
	n.known.mu.Lock()
	defer n.known.mu.Unlock()
	facts, _ := n.known.replica.Len()
	return facts
}

// pass lets virtual time go by.
func pass(d time.Duration) { time.Sleep(d) }

// simulated is [simulate] for a subtest.
func simulated(test func(t *testing.T)) func(t *testing.T) {
	return func(t *testing.T) { simulate(t, test) }
}

// node is a mesh and what its hooks got.
type node struct {
	*Mesh
	t        *testing.T
	ip       netip.Addr
	registry *prometheus.Registry
	options  Options

	mu           sync.Mutex
	observations []Observation
	decisions    []Decision
	peerEvents   []Peer
}

var addressesUsed atomic.Uint32

// newIP returns an address of 127/8 that no other node of the process had.
func newIP() netip.Addr {
	n := addressesUsed.Add(1)
	return netip.AddrFrom4([4]byte{127, 77, byte(n / 250), byte(n%250 + 1)})
}

var meshKey = sync.OnceValue(NewKey)

func keyFile(t *testing.T, key string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "key")
	if err := os.WriteFile(path, []byte(key+"\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// quick is a profile for one host: everything about ten times as fast, at ten
// times the cost.
func quick() Profile {
	return Profile{
		ProbeInterval: 100 * time.Millisecond, ProbeTimeout: 60 * time.Millisecond,
		GossipInterval: 20 * time.Millisecond, PushPullInterval: 2 * time.Second,
		StreamTimeout: time.Second, RejoinInterval: 300 * time.Millisecond,
		FactTTL: 3 * time.Second, ForgetAfter: 30 * time.Second, DeadTime: 2 * time.Second,
		BeaconInterval: time.Second, CheckInterval: 200 * time.Millisecond, Tick: 100 * time.Millisecond,
	}
}

// setting changes a node before it is made.
type setting func(*Config, *Options)

func peersOf(nodes ...*node) setting {
	return func(c *Config, _ *Options) {
		for _, n := range nodes {
			c.Peers = append(c.Peers, n.Addr().String())
		}
	}
}

// onSockets has a node use the real network.
func onSockets(_ *Config, o *Options) { o.Listen = nil }

func named(name string) setting { return func(c *Config, _ *Options) { c.NodeName = name } }

func at(address string) setting { return func(c *Config, _ *Options) { c.BindAddress = address } }

// unstarted makes a node on an address of its own, with the key of all nodes.
func unstarted(t *testing.T, settings ...setting) *node {
	t.Helper()
	ip := newIP()
	n := &node{t: t, registry: prometheus.NewRegistry()}
	c := Config{
		BindAddress: netip.AddrPortFrom(ip, 0).String(), NodeName: fmt.Sprintf("n%d", addressesUsed.Load()),
		SecretKeyFiles: []string{keyFile(t, meshKey())},
	}
	o := Options{Profile: quick(), Registerer: n.registry, Listen: lan.listen}
	o.OnObservation = func(o Observation) { n.mu.Lock(); n.observations = append(n.observations, o); n.mu.Unlock() }
	o.OnDecision = func(i Decision) { n.mu.Lock(); n.decisions = append(n.decisions, i); n.mu.Unlock() }
	o.OnPeer = func(p Peer) { n.mu.Lock(); n.peerEvents = append(n.peerEvents, p); n.mu.Unlock() }
	for _, s := range settings {
		s(&c, &o)
	}
	host, _, err := transport.SplitHostPort(c.BindAddress)
	if err != nil {
		t.Fatal(err)
	}
	n.ip = netip.MustParseAddr(host)
	m, err := New(c, o)
	if err != nil {
		t.Fatal(err)
	}
	n.Mesh, n.options = m, o
	t.Cleanup(func() {
		if err := m.Stop(); err != nil {
			t.Errorf("Stop: %v", err)
		}
	})
	return n
}

func start(t *testing.T, settings ...setting) *node {
	t.Helper()
	n := unstarted(t, settings...)
	if err := n.Start(t.Context()); err != nil {
		t.Fatal(err)
	}
	return n
}

// startMesh starts nodes that all join the first, and waits until each sees all.
func startMesh(t *testing.T, count int, settings ...setting) []*node {
	t.Helper()
	nodes := []*node{start(t, settings...)}
	for range count - 1 {
		nodes = append(nodes, start(t, append(settings, peersOf(nodes[0]))...))
	}
	within(t, 10*time.Second, "all nodes to see each other", func() bool { return whole(nodes) })
	return nodes
}

func whole(nodes []*node) bool {
	for _, n := range nodes {
		if n.outbox.nodes() != len(nodes) {
			return false
		}
	}
	return true
}

// within waits until ok.
func within(t *testing.T, limit time.Duration, what string, ok func() bool) {
	t.Helper()
	polling.Schedule{Interval: 5 * time.Millisecond, Timeout: limit}.UntilTrue(t, what, ok)
}

// stays fails if ok ends during that time.
func stays(t *testing.T, during time.Duration, what string, ok func() bool) {
	t.Helper()
	deadline := time.NewTimer(during)
	defer deadline.Stop()
	tick := time.NewTicker(5 * time.Millisecond)
	defer tick.Stop()
	for {
		if !ok() {
			t.Fatalf("no more: %s", what)
		}
		select {
		case <-deadline.C:
			return
		case <-tick.C:
		}
	}
}

func (n *node) gotDecisions() []Decision {
	n.mu.Lock()
	defer n.mu.Unlock()
	return append([]Decision(nil), n.decisions...)
}

func (n *node) gotObservations() []Observation {
	n.mu.Lock()
	defer n.mu.Unlock()
	return append([]Observation(nil), n.observations...)
}

func (n *node) gotPeers() []Peer {
	n.mu.Lock()
	defer n.mu.Unlock()
	return append([]Peer(nil), n.peerEvents...)
}

func (n *node) see(upstream string, state State) {
	n.t.Helper()
	if err := n.Observe(Observation{Upstream: upstream, State: state, Breaker: "closed"}); err != nil {
		n.t.Fatal(err)
	}
}

// take has n receive a decision from a peer.
func (n *node) take(d *wire.Decision) {
	n.endpoint.delegate.NotifyMsg(wire.Encode(&wire.Message{Decisions: []*wire.Decision{d}}))
}

// observed returns the observations of an upstream by n and its live peers.
func (n *node) observed(upstream string) []Observation {
	n.known.mu.Lock()
	defer n.known.mu.Unlock()
	return n.known.observations(func(o Observation) bool { return o.Upstream == upstream })
}

// holding returns the decisions that hold.
func (n *node) holding() []Decision {
	return slices.DeleteFunc(n.Export(), func(i Decision) bool { return !i.On || i.Expired(time.Now()) })
}

func (n *node) states(upstream string) map[string]State {
	states := map[string]State{}
	for _, o := range n.observed(upstream) {
		states[o.Node] = o.State
	}
	return states
}

func (n *node) peer(name string) Peer {
	for _, p := range n.Snapshot().Peers {
		if p.Name == name {
			return p
		}
	}
	return Peer{}
}

// metric adds up the series of a metric of the node's, without the prefix, that
// have the label value, or all with "".
func (n *node) metric(name, value string) float64 {
	families, err := n.registry.Gather()
	if err != nil {
		n.t.Fatal(err)
	}
	sum := 0.0
	for _, f := range families {
		if f.GetName() != "kuberelay_gossip_"+name {
			continue
		}
		for _, series := range f.GetMetric() {
			if value == "" || hasLabel(series, value) {
				sum += series.GetCounter().GetValue() + series.GetGauge().GetValue() + float64(series.GetHistogram().GetSampleCount())
			}
		}
	}
	return sum
}

func hasLabel(series *dto.Metric, value string) bool {
	for _, l := range series.GetLabel() {
		if l.GetValue() == value {
			return true
		}
	}
	return false
}

var (
	upstreamA = UpstreamID("https://10.0.0.11:6443", nil)
	upstreamB = UpstreamID("https://10.0.0.12:6443", nil)
)
