package daemon

import (
	"context"
	"fmt"
	"net"
	"slices"
	"time"

	"github.com/kuberelay/kuberelay/gossip"
	"github.com/kuberelay/kuberelay/internal/cluster"
	"github.com/kuberelay/kuberelay/internal/http/httpclient"
	"github.com/kuberelay/kuberelay/internal/net/listen"
	"github.com/kuberelay/kuberelay/internal/relay"
)

// newRelay returns nil if no relay is configured. The clusters and the peers do not exist yet, so
// the funcs look them up when they run.
func (h *host) newRelay(c gossip.Config) (*relay.Relay, error) {
	o := relay.Options{
		Log: h.log.Named("relay"), Registerer: h.metrics.Registry(), Dialer: *httpclient.NewDialer(), Dial: h.options.Dial,
		Find: func(name, server string) (relay.Connect, relay.Refusal) {
			return cluster.Offer(h.current.Load().cluster(name), server)
		},
		Clusters: func() (names []string) {
			for _, c := range h.current.Load().clusters {
				names = append(names, c.Config().Name)
			}
			return names
		},
		Peers: func() ([]gossip.Peer, <-chan struct{}) { return h.peers.Peers() },
	}
	return relay.New(c, o)
}

// throughPeers lets a cluster reach its servers through peers. It returns nil without a relay.
func (h *host) throughPeers() *cluster.Relay {
	if h.relay == nil {
		return nil
	}
	return &cluster.Relay{
		Dial: h.relay.Dial,
		Peers: func(key string, alsoMisconfigured bool) (peers []relay.Peer) {
			for _, p := range h.peers.Relays(key, alsoMisconfigured) {
				peers = append(peers, relay.Peer{Name: p.Name, Address: p.RelayAddress})
			}
			return peers
		},
		Leaving: func(name string) bool {
			peers, _ := h.peers.Peers()
			return slices.ContainsFunc(peers, func(p gossip.Peer) bool { return p.Name == name && p.Leaving })
		},
	}
}

// startRelay opens the relay's socket, and tells the peers of it.
func (h *host) startRelay() {
	if h.relay == nil {
		return
	}
	h.relay.Serve(h.life.ctx, func() (net.Listener, error) {
		options := listen.Options{MaxConnections: -1} // the relay has its own limits
		address := h.initial.Gossip.Relay.BindAddress
		inherited := listen.SocketsFor(h.life.ctx, h.options.Inherited, address, addressesOf(h.initial))
		sockets, err := inherited.Listen(h.life.ctx, address, options)
		if err != nil {
			return nil, err
		}
		if len(sockets) > 1 {
			for _, l := range sockets {
				_ = l.Close() // nothing was accepted
			}
			return nil, fmt.Errorf("%d sockets have the relay's name, but peers are told one address: give the unit one ListenStream=",
				len(sockets))
		}
		h.peers.SetRelay(sockets[0].Addr())
		return sockets[0], nil
	})
}

// relayGrace is the longest that a stop waits for peers to move their requests elsewhere.
const relayGrace = 5 * time.Second

// drainRelay waits for the peers to finish their requests through this host, and closes the relay.
func (h *host) drainRelay(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, relayGrace)
	defer cancel()
	poll(ctx, 10*time.Millisecond, h.relay.Idle)
	h.relay.CloseListener()
}
