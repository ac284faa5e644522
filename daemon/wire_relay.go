package daemon

import (
	"context"
	"fmt"
	"net"
	"slices"
	"time"

	"github.com/kuberelay/kuberelay/gossip"
	"github.com/kuberelay/kuberelay/internal/daemon/cluster"
	"github.com/kuberelay/kuberelay/internal/http/h1"
	"github.com/kuberelay/kuberelay/internal/net/listen"
	"github.com/kuberelay/kuberelay/internal/relay"
)

// newRelay makes the relay; nil if there is none. The clusters and d.peers do not exist yet: the
// funcs read them when they run.
func (w wiring) newRelay(c gossip.Config) (*relay.Relay, error) {
	d := w.d
	o := relay.Options{
		Log: d.log.Named("relay"), Registerer: d.metrics.Registry(), Dialer: *h1.NewDialer(), Dial: d.options.Dial,
		Find: func(name, server string) (relay.Connect, relay.Refusal) {
			return cluster.Offer(d.current.Load().cluster(name), server)
		},
		Clusters: func() (names []string) {
			for _, c := range d.current.Load().clusters {
				names = append(names, c.Config().Name)
			}
			return names
		},
		Peers: func() ([]gossip.Peer, <-chan struct{}) { return d.peers.Peers() },
	}
	return relay.New(c, o)
}

// throughPeers is a cluster's way to its servers through peers; nil without a relay.
func (w wiring) throughPeers() *cluster.Relay {
	d := w.d
	if d.relay == nil {
		return nil
	}
	return &cluster.Relay{
		Dial: d.relay.Dial,
		Peers: func(key string) (peers []relay.Peer) {
			for _, p := range d.peers.Relays(key) {
				peers = append(peers, relay.Peer{Name: p.Name, Address: p.RelayAddress})
			}
			return peers
		},
		Leaving: func(name string) bool {
			peers, _ := d.peers.Peers()
			return slices.ContainsFunc(peers, func(p gossip.Peer) bool { return p.Name == name && p.Leaving })
		},
	}
}

// startRelay opens the relay's socket, and tells the peers of it.
func (w wiring) startRelay() {
	d := w.d
	if d.relay == nil {
		return
	}
	d.relay.Serve(d.background, func() (net.Listener, error) {
		sockets, err := d.options.Inherited.Listen(d.background, d.first.Gossip.Relay.BindAddress, listen.Options{MaxConnections: -1}) // it has limits of its own
		if err != nil {
			return nil, err
		}
		if len(sockets) > 1 {
			for _, l := range sockets {
				_ = l.Close() // nothing was accepted
			}
			return nil, fmt.Errorf("%d sockets have the relay's name, but peers are told one address: give the unit one ListenStream=", len(sockets))
		}
		d.peers.SetRelay(sockets[0].Addr())
		return sockets[0], nil
	})
}

// relayGrace is the longest that a stop waits for peers to move their requests elsewhere.
const relayGrace = 5 * time.Second

// drainRelay lets the peers that have heard of this host's stop finish their requests through it.
func drainRelay(ctx context.Context, r *relay.Relay) {
	ctx, cancel := context.WithTimeout(ctx, relayGrace)
	defer cancel()
	poll(ctx, 10*time.Millisecond, r.Idle)
	r.CloseListener()
}
