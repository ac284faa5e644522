// Package peering connects gossip with the rest of kuberelay: what this host sees
// of API servers and what its operators decide goes to the other hosts, and what
// those see and decide comes back.
package peering

import (
	"context"
	"errors"
	"fmt"
	"net"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"go.uber.org/zap"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/gossip"
	"github.com/kuberelay/kuberelay/internal/decision"
	"github.com/kuberelay/kuberelay/internal/run/guard"
	"github.com/kuberelay/kuberelay/internal/run/stall"
)

// Options are what a [Mesh] is built from. All fields but Listen and Moved are required. The funcs are
// called without a lock held.
type Options struct {
	Log        *zap.Logger
	Registerer prometheus.Registerer
	Pulse      stall.Subject
	Decisions  *decision.Store
	// Event receives what operators should see.
	Event func(admin.Event)
	// Decided is called when peers may have decided something, and when the first
	// peer is reached: it is time for [Mesh.Exchange].
	Decided func()
	// Effect returns what the latest decision about a target has done on this host.
	Effect func(decision.Target) decision.Effect
	// Granted reports whether the request for a grant with an ID waits or is in effect on this host.
	Granted func(request string) bool
	// Moved gets the streams that clients have opened again on other hosts. It must not block.
	Moved func(gossip.Moves)

	// Listen opens the network on which the hosts reach each other; nil: sockets.
	Listen gossip.Listen

	// Self is what this host says of itself, but for Load and the addresses.
	Self func() gossip.Particulars
	// Load returns what this host has in flight.
	Load func() gossip.Load
	// Admin returns the address of this host's admin server; nil if that is off.
	Admin func() net.Addr
}

// Mesh is this host's part among its peers. All methods do nothing on a nil Mesh,
// which means that gossip is off; else they are safe for concurrent use.
type Mesh struct {
	options Options
	log     *zap.Logger
	gossip  *gossip.Mesh
	name    string // this host's name
	known   atomic.Pointer[known]
	live    peerView
	relay   atomic.Pointer[net.Addr] // where this host's relay listens

	services atomic.Pointer[map[string]string] // this host's URLs, by listener
	removals atomic.Pointer[[]gossip.Intent]   // those in effect, the latest first

	peers map[string]string // each peer's state as admin.Peer…; only onPeer uses it

	decided     chan struct{}      // cap 1: see Options.Decided
	unconfirmed chan gossip.Intent // decisions of peers whose receipts are due
	applied     chan confirmation  // receipts that wait for the state file
	joined      atomic.Bool        // the decisions of some peer are known
	unsent      atomic.Int64       // decisions that could not be sent, as last logged

	describing sync.Mutex // held from a look at the relay's address until it is published
	observing  sync.Mutex // held from a look at an upstream until it is published
}

// New prepares gossip with the decisions that were saved, and sends nothing yet. It
// returns nil if gossip is not configured.
func New(c gossip.Config, o Options) (*Mesh, error) {
	if !c.Enabled() {
		return nil, nil
	}
	m := &Mesh{options: o, log: o.Log, peers: make(map[string]string), decided: make(chan struct{}, 1), unconfirmed: make(chan gossip.Intent, maxUnconfirmed)}
	m.applied = make(chan confirmation, maxUnconfirmed)
	m.known.Store(&known{})
	m.live.Store(&livePeers{changed: make(chan struct{})})
	var err error
	m.gossip, err = gossip.New(c, gossip.Options{
		Log:           m.log,
		Registerer:    o.Registerer,
		OnObservation: m.onObservation,
		OnIntent:      m.onIntent,
		OnJoin: func() {
			m.joined.Store(true)
			m.signal()
		},
		OnPeer:  m.onPeer,
		OnMoves: o.Moved,
		Pulse:   o.Pulse,
		Listen:  o.Listen,
	})
	if err != nil {
		return nil, fmt.Errorf("gossip: %w", err)
	}
	m.name = m.gossip.Snapshot().Node
	if err := m.gossip.Import(o.Decisions.Snapshot().Mesh); err != nil {
		m.log.Warn("cannot send some saved decisions to peers", zap.Error(err))
	}
	noteRemovals(m, m.gossip.Export())
	m.gossip.Remember(o.Decisions.Snapshot().Peers)
	return m, nil
}

// Name is this host's name among its peers; "" without gossip.
func (m *Mesh) Name() string {
	if m == nil {
		return ""
	}
	return m.name
}

// Start joins the peers. [Mesh.Know] has to come first.
func (m *Mesh) Start(ctx context.Context) error {
	if m == nil {
		return nil
	}
	if err := m.options.Decisions.QueueUnsent(); err != nil {
		m.log.Warn("decisions made before gossip was enabled cannot be saved", zap.Error(err))
	}
	m.options.Decisions.RememberPeers(m.gossip.KnownPeers())
	m.Describe()
	if err := m.gossip.Start(ctx); err != nil {
		return fmt.Errorf("gossip: %w", err)
	}
	m.Describe() // again, with the address that it has now
	return nil
}

var (
	describing        = guard.At("own description")
	following         = guard.At("peers' decisions")
	confirming        = guard.At("receipts for peers")
	watchingIsolation = guard.At("isolation watch")
)

// Run begins the background work, which ends with ctx.
func (m *Mesh) Run(ctx context.Context, work *sync.WaitGroup) {
	if m == nil {
		return
	}
	describing.Loop(ctx, work, func() { m.keepDescribing(ctx) })
	following.Loop(ctx, work, func() { m.keepFollowing(ctx) })
	confirming.Loop(ctx, work, func() { keepConfirming(ctx, m) })
	watchingIsolation.Loop(ctx, work, func() { m.watchIsolation(ctx) })
}

var errGossipSection = errors.New("gossip cannot be enabled or disabled by a reload: restart kuberelay")

// Reload applies another gossip configuration: keys, peers, networks. Unless it is
// forced, it refuses a key ring that would cut off a peer.
func (m *Mesh) Reload(c gossip.Config, force bool) error {
	if enabled := m != nil; enabled != c.Enabled() {
		return errGossipSection
	}
	if m == nil {
		return nil
	}
	if err := m.gossip.Reload(c, force); err != nil {
		return fmt.Errorf("gossip: %w", err)
	}
	return nil
}

// AnnounceLeave tells the peers that this host is about to leave. Until
// [Mesh.Leave], decisions are exchanged as before.
func (m *Mesh) AnnounceLeave() {
	if m != nil {
		m.gossip.AnnounceLeave()
	}
}

// LeaveTimeout is enough for [Mesh.Leave]: a peer that misses the message finds out
// by itself.
const LeaveTimeout = 2 * time.Second

// Leave tells the peers that this host leaves now.
func (m *Mesh) Leave(ctx context.Context) {
	if m == nil {
		return
	}
	if err := m.gossip.Leave(ctx); err != nil {
		m.log.Warn("cannot notify the peers that this host leaves", zap.Error(err))
	}
}

// Stop ends gossip.
func (m *Mesh) Stop() {
	if m == nil {
		return
	}
	if err := m.gossip.Stop(); err != nil {
		m.log.Warn("gossip did not stop cleanly", zap.Error(err))
	}
}
