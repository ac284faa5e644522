package gossip

import (
	"context"
	"net"
	"time"

	"github.com/hashicorp/memberlist"
	"github.com/prometheus/client_golang/prometheus"
	"go.uber.org/zap"

	"github.com/kuberelay/kuberelay/gossip/join"
	"github.com/kuberelay/kuberelay/gossip/transport"
	"github.com/kuberelay/kuberelay/internal/run/stall"
)

// Options are what a mesh gets from its program. All are optional.
//
// The hooks are called one at a time, from one goroutine, with no lock of
// memberlist's or the mesh's held: they may call any method of the mesh but Stop, and
// should not block. What changes again before its hook is called is reported once.
type Options struct {
	// Log gets what happens. Default: nothing is logged.
	Log *zap.Logger
	// Registerer gets the metrics until [Mesh.Stop].
	Registerer prometheus.Registerer
	// Profile is the timing. Default [LAN].
	Profile Profile
	// Resolver looks up addresses and peers. Default [net.DefaultResolver].
	Resolver join.Resolver
	// OnObservation gets a peer's new observation of an upstream that is configured
	// here: see [Mesh.Know].
	OnObservation func(Observation)
	// OnIntent gets an operator's new decision from another node, also one that was
	// made here and comes back after a restart. Of two decisions about one target,
	// the one in effect comes last.
	OnIntent func(Intent)
	// OnJoin is called once: after the first exchange of all facts with a peer, and
	// after OnIntent was called for all decisions that came with it.
	OnJoin func()
	// OnPeer gets a peer that joined, failed, left or was removed, or whose reachability, services or
	// particulars other than the load have changed.
	OnPeer func(Peer)
	// OnMoves gets what a peer has passed to [Mesh.AnnounceMoves].
	OnMoves func(Moves)
	// Pulse is shown that each loop is running.
	Pulse stall.Subject

	// Listen opens the node's end of the network. It must not use the mesh. Default: UDP
	// and TCP sockets.
	Listen Listen

	// For tests: the epoch, and the addresses of this host.
	epoch uint64
	host  func() ([]transport.Candidate, error)
}

// Listen opens a node's end of the network through which it reaches its peers.
type Listen func(context.Context, transport.Addresses, *transport.AllowList, transport.Meter) (Network, error)

// Network is how memberlist reaches peers.
type Network interface {
	memberlist.NodeAwareTransport
	// Addresses returns where the node listens and what it advertises.
	Addresses() transport.Addresses
}

func (o Options) withDefaults() Options {
	if o.Log == nil {
		o.Log = zap.NewNop()
	}
	if o.Resolver == nil {
		o.Resolver = net.DefaultResolver
	}
	if o.OnObservation == nil {
		o.OnObservation = func(Observation) {}
	}
	if o.OnIntent == nil {
		o.OnIntent = func(Intent) {}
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
		// It orders only the runs of this node, so no clocks are compared.
		o.epoch = uint64(time.Now().UnixMilli())
	}
	o.Profile = o.Profile.withDefaults()
	return o
}
