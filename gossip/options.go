package gossip

import (
	"context"
	"net"
	"net/netip"
	"time"

	"github.com/hashicorp/memberlist"
	"github.com/prometheus/client_golang/prometheus"
	"go.uber.org/zap"

	"github.com/kuberelay/kuberelay/gossip/join"
	"github.com/kuberelay/kuberelay/gossip/transport"
	"github.com/kuberelay/kuberelay/internal/run/stall"
)

// Options connect a mesh to the program that runs it. All fields are optional.
//
// The hooks are called one at a time, from one goroutine, while no lock of memberlist or of the
// mesh is held. They may call any method of the mesh except Stop, and should not block. If
// something changes several times before its hook runs, the hook is called only once.
type Options struct {
	// Log is the logger. By default, nothing is logged.
	Log *zap.Logger
	// Registerer is where the metrics are registered until [Mesh.Stop].
	Registerer prometheus.Registerer
	// Profile is the timing. Default [LAN].
	Profile Profile
	// Resolver looks up addresses and peers. Default [net.DefaultResolver].
	Resolver join.Resolver
	// OnObservation gets a peer's new observation of an upstream that is configured
	// here: see [Mesh.Know].
	OnObservation func(Observation)
	// OnDecision is called with each new decision that arrives from another node. That includes this
	// node's own decisions when they come back after a restart. Of two decisions about one target,
	// the one in effect is reported last.
	OnDecision func(Decision)
	// OnJoin is called once: after the first exchange of all facts with a peer, and
	// after OnDecision was called for all decisions that came with it.
	OnJoin func()
	// OnPeer is called when a peer joins, fails, leaves or is removed, and when its reachability,
	// its services or its [NodeInfo] change. A change of load alone is not reported.
	OnPeer func(Peer)
	// OnMoves gets what a peer has passed to [Mesh.AnnounceMoves].
	OnMoves func(Moves)
	// Pulse receives a heartbeat from each loop, so that a stalled loop is noticed.
	Pulse stall.Subject

	// Added returns the IP addresses of the nodes that an operator has added, by name. [Config.Peers] may lack them until
	// the next reload. [Mesh.Receipts] calls it, without a lock, and counts those that have not joined as silent.
	Added func() map[string]netip.Addr

	// Listen opens the node's network transport. It must not use the mesh. Default: UDP and TCP sockets.
	Listen Listen

	// For tests: the epoch, and the addresses of this host.
	epoch uint64
	host  func() ([]transport.Candidate, error)
}

// Listen opens the network transport through which a node reaches its peers.
type Listen func(context.Context, transport.Addresses, *transport.AllowList, transport.Meter) (Network, error)

// Network is how memberlist reaches peers.
type Network interface {
	memberlist.NodeAwareTransport
	// Addresses returns where the node listens and what it advertises.
	Addresses() transport.Addresses
}

func (o Options) withDefaults() Options {
	if o.Added == nil {
		o.Added = func() map[string]netip.Addr { return nil }
	}
	if o.Log == nil {
		o.Log = zap.NewNop()
	}
	if o.Resolver == nil {
		o.Resolver = net.DefaultResolver
	}
	if o.OnObservation == nil {
		o.OnObservation = func(Observation) {}
	}
	if o.OnDecision == nil {
		o.OnDecision = func(Decision) {}
	}
	if o.OnJoin == nil {
		o.OnJoin = func() {}
	}
	if o.OnPeer == nil {
		o.OnPeer = func(Peer) {}
	}
	if o.OnMoves == nil {
		o.OnMoves = func(Moves) {}
	}
	if o.Listen == nil {
		o.Listen = func(ctx context.Context, a transport.Addresses, allowed *transport.AllowList, m transport.Meter) (Network, error) {
			return transport.Listen(ctx, a, allowed, m)
		}
	}
	if o.epoch == 0 {
		// The epoch orders only the runs of this node, so clocks of different nodes are never
		// compared.
		o.epoch = uint64(time.Now().UnixMilli())
	}
	o.Profile = o.Profile.withDefaults()
	return o
}
