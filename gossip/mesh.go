package gossip

import (
	"errors"
	"fmt"
	"net/netip"

	"github.com/kuberelay/kuberelay/gossip/join"
	"github.com/kuberelay/kuberelay/gossip/replica"
	"github.com/kuberelay/kuberelay/gossip/transport"
)

// Mesh is this node's part in a mesh of peers. Its methods are safe for concurrent
// use.
type Mesh struct {
	name    string
	options Options
	metrics *metrics

	life      lifecycle
	known     *meshState
	outbox    *outbox
	hooks     *hooks
	decisions *decisions
	endpoint  *endpoint
	expected  *expectedPeers
	keys      *keyChanger
}

// New returns a mesh for the configuration c. It reads the key files and registers the metrics, but
// looks nothing up and sends nothing before [Mesh.Start].
func New(c Config, o Options) (*Mesh, error) {
	if !c.Enabled() {
		return nil, errors.New("gossip: the section is empty, so gossip is disabled")
	}
	if err := c.Validate(); err != nil {
		return nil, err
	}
	name, err := c.nodeName()
	if err != nil {
		return nil, err
	}
	keys, err := newKeyring(c.SecretKeyFiles)
	if err != nil {
		return nil, err
	}
	o = o.withDefaults()
	m := &Mesh{name: name, options: o, metrics: newMetrics(), life: lifecycle{config: c}}
	allowed := transport.NewAllowList(c.prefixes())
	facts := replica.New()
	peers := newPeerTable(name)
	m.outbox = newOutbox(func() int { return int(peers.alive.Load()) + 1 }, m.metrics)
	m.known = &meshState{name: name, replica: facts, peerTable: peers, own: &publisher{
		node: name, replica: facts, outbox: m.outbox, metrics: m.metrics, log: o.Log,
		awaitingEcho: map[replica.Subject]published{}, keyIDs: keys.ids(),
	}}
	m.known.own.republish(o.epoch)
	m.hooks = newHooks(m.known, o)
	m.decisions = &decisions{known: m.known, outbox: m.outbox, hooks: m.hooks, receipts: map[replica.Target]*receipts{}}
	m.endpoint = &endpoint{options: o, metrics: m.metrics, label: c.label(), allowed: allowed, keys: keys, known: m.known}
	m.endpoint.delegate = &delegate{
		known: m.known, outbox: m.outbox, hooks: m.hooks, metrics: m.metrics,
		decisions: m.decisions, allowed: allowed, profile: o.Profile, log: o.Log,
	}
	m.expected = &expectedPeers{known: m.known, allowed: allowed, search: join.New(join.Options{
		Interval: o.Profile.RejoinInterval, Resolver: o.Resolver,
		Reachable: m.endpoint.reachable, Log: o.Log, Meter: m.metrics, Pulse: o.Pulse,
	}, c.seeds())}
	m.expected.own = &m.endpoint.addresses
	m.expected.configure(c)
	m.keys = &keyChanger{keyring: keys, known: m.known, endpoint: m.endpoint, log: o.Log}
	m.metrics.watch(m.totals, o.Pulse)
	if err := m.metrics.register(o.Registerer); err != nil {
		return nil, fmt.Errorf("gossip: metrics: %w", err)
	}
	return m, nil
}

// Addr returns the address at which peers reach this node. It is invalid until the node listens.
func (m *Mesh) Addr() netip.AddrPort {
	if a := m.endpoint.addresses.Load(); a != nil {
		return a.Advertise
	}
	return netip.AddrPort{}
}

// Know sets the upstreams that are configured on this node, by their [UpstreamID]. Until the first
// call, every upstream counts as configured. Observations of other upstreams are stored and
// forwarded, but OnObservation is not called for them, even if their upstream is configured later.
func (m *Mesh) Know(upstreams []string) {
	known := make(map[string]bool, len(upstreams))
	for _, id := range upstreams {
		known[id] = true
	}
	m.known.upstreams.Store(&known)
}

// Trouble explains why this node has been started but does not listen yet. It returns "" once the
// node listens. Until then, the node exchanges no facts or decisions with its peers.
func (m *Mesh) Trouble() string {
	if text := m.endpoint.trouble.Load(); text != nil {
		return *text
	}
	return ""
}
