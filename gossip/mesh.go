package gossip

import (
	"context"
	"errors"
	"fmt"
	"net/netip"
	"sync"
	"sync/atomic"

	"github.com/hashicorp/memberlist"
	"go.uber.org/zap"

	"github.com/kuberelay/kuberelay/gossip/join"
	"github.com/kuberelay/kuberelay/gossip/replica"
	"github.com/kuberelay/kuberelay/gossip/transport"
)

// Mesh is this node's part in a mesh of peers. Its methods are safe for concurrent
// use.
type Mesh struct {
	options Options
	profile Profile
	log     *zap.Logger
	metrics *metrics
	name    string
	label   string
	allowed *transport.AllowList
	keys    *keyring
	search  *join.Search
	outbox  *outbox
	hooks   *hooks
	// upstreams are those that [Mesh.Know] got; nil: all.
	upstreams atomic.Pointer[map[string]bool]
	peerNames atomic.Pointer[map[string]string] // see [Config.PeerNames]

	// Set once the node listens, by Start or in the background.
	members   atomic.Pointer[memberlist.Memberlist]
	transport memberlist.NodeAwareTransport
	addresses atomic.Pointer[transport.Addresses]
	trouble   atomic.Pointer[string] // why it does not listen yet

	ctx       context.Context // ends when hooks must not be called any more
	stop      context.CancelFunc
	stopLoops context.CancelFunc // of all loops but the one that calls hooks
	opening   sync.WaitGroup     // whoever tries to listen; wait for it before wg
	wg        sync.WaitGroup

	starting sync.Mutex // serialises the beginning of Start, Leave, Stop and Reload
	started  bool       // guarded by starting
	left     bool       // guarded by starting
	stopped  bool       // guarded by starting
	config   Config     // guarded by starting
	wanted   []key      // guarded by starting: the configured keys while the old ones are still in use; else nil

	// No method of memberlist's is called under mu: its delegates lock mu under
	// memberlist's own locks.
	mu     sync.Mutex
	known  *meshState // guarded by mu
	inbox  *inbox     // guarded by mu
	closed bool       // guarded by mu: nothing more is sent

	receipts map[replica.Target]*receipts // guarded by mu
}

// New makes a mesh from a valid c. It reads the key files and registers the
// metrics; nothing is looked up or sent before Start.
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
	m := &Mesh{
		options: o, profile: o.Profile, log: o.Log, metrics: newMetrics(), config: c, name: name, label: c.label(),
		allowed: transport.NewAllowList(c.prefixes()), keys: keys, receipts: map[replica.Target]*receipts{},
	}
	m.peerNames.Store(&c.PeerNames)
	m.search = join.New(join.Options{
		Interval: o.Profile.RejoinInterval, Resolver: o.Resolver, Reachable: membership{m}.reachable, Log: o.Log, Meter: m.metrics, Pulse: o.Pulse,
	}, c.seeds())
	m.hooks = newHooks(m)
	peerTable := newPeerTable(name)
	m.outbox = newOutbox(func() int { return int(peerTable.alive.Load()) + 1 }, m.metrics)
	facts := replica.New()
	m.known = &meshState{name: name, replica: facts, peerTable: peerTable, own: &publisher{
		node: name, replica: facts, outbox: m.outbox, metrics: m.metrics, log: m.log,
		unheard: map[replica.Subject]published{}, keyIDs: keys.ids(),
	}}
	m.known.own.republish(o.epoch)
	m.inbox = &inbox{known: m.known, outbox: m.outbox, hooks: m.hooks, metrics: m.metrics, configured: m.configured}
	m.metrics.watch(m)
	if err := m.metrics.register(o.Registerer); err != nil {
		return nil, fmt.Errorf("gossip: metrics: %w", err)
	}
	return m, nil
}

// Addr returns where peers reach this node; before Start, no valid address.
func (m *Mesh) Addr() netip.AddrPort {
	if a := m.addresses.Load(); a != nil {
		return a.Advertise
	}
	return netip.AddrPort{}
}

// Know says which upstreams are configured here, by their [UpstreamID]; until it is
// called, all are. Observations of others are kept and passed on, but OnObservation
// does not get them, not even when they become known later.
func (m *Mesh) Know(upstreams []string) {
	known := make(map[string]bool, len(upstreams))
	for _, id := range upstreams {
		known[id] = true
	}
	m.upstreams.Store(&known)
}

// configured reports whether an upstream is configured here.
func (m *Mesh) configured(upstream string) bool {
	known := m.upstreams.Load()
	return known == nil || (*known)[upstream]
}
