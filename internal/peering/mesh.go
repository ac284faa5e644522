// Package peering connects gossip with the rest of kuberelay. It exchanges observations of API servers and
// operators' decisions with the other hosts.
package peering

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"strings"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"go.uber.org/zap"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/gossip"
	"github.com/kuberelay/kuberelay/internal/decision"
	"github.com/kuberelay/kuberelay/internal/run/guard"
	"github.com/kuberelay/kuberelay/internal/run/stall"
)

// Options are what a [Mesh] is built from. All fields but Listen, Moved and Added are required. The funcs
// are called without a lock held.
type Options struct {
	Log        *zap.Logger
	Registerer prometheus.Registerer
	Pulse      stall.Subject
	Decisions  *decision.Store
	// Event receives the events for the status.
	Event func(admin.Event)
	// Decided is called when peers may have decided something, and when the first peer is reached.
	// It should call [Mesh.Exchange].
	Decided func()
	// Effect returns what the latest decision about a target has done on this host.
	Effect func(decision.Target) decision.Effect
	// Granted reports whether the access request with the given ID is pending or active on this host.
	Granted func(request string) bool
	// Moved gets the streams that clients have opened again on other hosts. It must not block.
	Moved func(gossip.Moves)
	// Added returns the hosts that an operator has added, even since the last reload.
	Added func() []Added

	// Listen opens the network on which the hosts reach each other; nil: sockets.
	Listen gossip.Listen

	// Self returns this host's metadata, without its load and addresses.
	Self func() gossip.NodeInfo
	// Load returns the number of requests and streams in flight on this host.
	Load func() gossip.Load
	// Admin returns the address of this host's admin server; nil if that is off.
	Admin func() net.Addr
}

// Mesh is this host's membership in the gossip mesh. It starts and stops gossip, and delegates the rest to
// its four embedded parts. It is safe for concurrent use.
//
// The zero Mesh means that gossip is off. Its parts are nil then, and their exported methods do
// nothing.
type Mesh struct {
	gossip *gossip.Mesh
	log    *zap.Logger
	store  *decision.Store

	*decisions    // operators' decisions, from all hosts
	*observations // each host's view of the API servers
	*directory    // the list of hosts
	*description  // this host's metadata
}

// New prepares gossip with the decisions that were saved, and sends nothing yet. It returns the
// zero Mesh if gossip is not configured.
func New(c gossip.Config, o Options) (*Mesh, error) {
	if !c.Enabled() {
		return new(Mesh), nil
	}
	m := &Mesh{log: o.Log, store: o.Decisions}
	g, err := gossip.New(c, gossip.Options{
		Log: o.Log, Registerer: o.Registerer, Pulse: o.Pulse, Listen: o.Listen,
		OnObservation: func(seen gossip.Observation) {
			m.observations.onObservation(seen)
			m.directory.publish(m.directory.live.Load().peers) // closes the channel from Peers
		},
		OnDecision: func(i gossip.Decision) { m.decisions.onDecision(i) },
		OnJoin:     func() { m.decisions.onJoin() },
		OnPeer:     func(p gossip.Peer) { m.directory.onPeer(p) },
		OnMoves:    o.Moved,
		Added:      o.addedNodes,
	})
	if err != nil {
		return nil, withSubject(err)
	}
	name := g.Snapshot().Node
	m.gossip = g
	m.observations = newObservations(g, o)
	m.directory = newDirectory(g, name, o)
	m.description = &description{gossip: g, pulse: o.Pulse, self: o.Self, load: o.Load, admin: o.Admin}
	m.decisions = &decisions{
		gossip: g, name: name, log: o.Log, pulse: o.Pulse, store: o.Decisions,
		decided: o.Decided, effect: o.Effect, granted: o.Granted,
		settled: m.directory.noteRemovals, configured: m.observations.known.Load,
		due: make(chan struct{}, 1), unconfirmed: make(chan gossip.Decision, maxUnconfirmed),
		applied: make(chan confirmation, maxUnconfirmed),
	}
	if err := g.Import(m.store.Snapshot().Mesh); err != nil {
		m.log.Warn("cannot send some saved decisions to peers", zap.Error(err))
	}
	m.directory.noteRemovals(g.Export())
	g.Remember(m.store.Snapshot().Peers)
	return m, nil
}

// addedNodes implements [gossip.Options.Added].
func (o Options) addedNodes() map[string]netip.Addr {
	if o.Added == nil {
		return nil
	}
	nodes := make(map[string]netip.Addr)
	for _, a := range o.Added() {
		ip, _ := netip.ParseAddr(a.Address) // the host file was validated
		nodes[a.Node] = ip.Unmap()
	}
	return nodes
}

// withSubject makes an error begin with "gossip", as some of that package's errors already do.
func withSubject(err error) error {
	if strings.HasPrefix(err.Error(), "gossip") {
		return err
	}
	return fmt.Errorf("gossip: %w", err)
}

// Enabled reports whether gossip is configured.
func (m *Mesh) Enabled() bool { return m.gossip != nil }

// Start joins the peers. Call [Mesh.Know] first.
func (m *Mesh) Start(ctx context.Context) error {
	if !m.Enabled() {
		return nil
	}
	if err := m.store.QueueUnsent(); err != nil {
		m.log.Warn("decisions made before gossip was enabled cannot be saved", zap.Error(err))
	}
	m.store.RememberPeers(m.gossip.KnownPeers())
	m.Describe()
	if err := m.gossip.Start(ctx); err != nil {
		return withSubject(err)
	}
	m.Describe() // again, with the address that it has now
	return nil
}

var (
	descriptionGuard    = guard.At("own description")
	decisionsGuard      = guard.At("peers' decisions")
	receiptsGuard       = guard.At("receipts for peers")
	isolationWatchGuard = guard.At("isolation watch")
)

// Run begins the background work, which ends with ctx.
func (m *Mesh) Run(ctx context.Context, work *sync.WaitGroup) {
	if !m.Enabled() {
		return
	}
	descriptionGuard.GoLoopIn(ctx, work, func() { m.description.keepDescribing(ctx) })
	decisionsGuard.GoLoopIn(ctx, work, func() { m.decisions.keepFollowing(ctx) })
	receiptsGuard.GoLoopIn(ctx, work, func() { m.decisions.keepConfirming(ctx) })
	isolationWatchGuard.GoLoopIn(ctx, work, func() { m.observations.watchIsolation(ctx) })
}

var errGossipSection = errors.New("gossip cannot be enabled or disabled by a reload: restart kuberelay")

// Reload applies another gossip configuration: keys, peers, networks. Unless it is
// forced, it refuses a key ring that would cut off a peer.
func (m *Mesh) Reload(c gossip.Config, force bool) error {
	if m.Enabled() != c.Enabled() {
		return errGossipSection
	}
	if !m.Enabled() {
		return nil
	}
	if err := m.gossip.Reload(c, force); err != nil {
		return withSubject(err)
	}
	return nil
}

// AnnounceLeave tells the peers that this host is about to leave. Until
// [Mesh.Leave], decisions are exchanged as before.
func (m *Mesh) AnnounceLeave() {
	if m.Enabled() {
		m.gossip.AnnounceLeave()
	}
}

// LeaveTimeout is enough for [Mesh.Leave]: a peer that misses the message finds out
// by itself.
const LeaveTimeout = 2 * time.Second

// Leave tells the peers that this host leaves now.
func (m *Mesh) Leave(ctx context.Context) {
	if !m.Enabled() {
		return
	}
	if err := m.gossip.Leave(ctx); err != nil {
		m.log.Warn("cannot notify the peers that this host leaves", zap.Error(err))
	}
}

// Stop ends gossip.
func (m *Mesh) Stop() {
	if !m.Enabled() {
		return
	}
	if err := m.gossip.Stop(); err != nil {
		m.log.Warn("gossip did not stop cleanly", zap.Error(err))
	}
}

// ExchangeUsage is [gossip.Mesh.ExchangeUsage].
func (m *Mesh) ExchangeUsage(own []gossip.Usage) []gossip.Usage {
	if !m.Enabled() {
		return nil
	}
	return m.gossip.ExchangeUsage(own)
}

// AnnounceMoves is [gossip.Mesh.AnnounceMoves].
func (m *Mesh) AnnounceMoves(moves gossip.Moves) {
	if m.Enabled() {
		m.gossip.AnnounceMoves(moves)
	}
}

// SetConfiguration tells the peers the hashes of this host's configuration.
func (m *Mesh) SetConfiguration(c gossip.Configuration) {
	if m.Enabled() {
		m.gossip.SetConfiguration(c)
	}
}
