package cluster

import (
	"context"
	"net"

	"github.com/kuberelay/kuberelay/balancer"
	"github.com/kuberelay/kuberelay/internal/http/httpclient"
	"github.com/kuberelay/kuberelay/internal/relay"
	"github.com/kuberelay/kuberelay/internal/relay/route"
)

// A route through a peer is one more member of the pool, with its own health, breaker and
// connections. So failover between peers, drains and moving streams work as between servers.

// Relay is how a cluster reaches its servers through peers. The funcs are called without a
// lock held.
type Relay struct {
	// Peers returns the peers that offer to relay to the server with the given gossip.UpstreamID. Those that see
	// it as MISCONFIGURED are included only on request.
	Peers func(key string, alsoMisconfigured bool) []relay.Peer
	// Leaving reports whether a peer has announced that it stops.
	Leaving func(peer string) bool
	// Dial opens a connection to a server through a peer: see [relay.Relay.Dial].
	Dial func(ctx context.Context, peer relay.Peer, cluster, server string) (net.Conn, error)
}

// relayed is a route to a server through a peer.
type relayed struct {
	server  string // the ID of the direct member
	peer    relay.Peer
	leaving bool // the route gets no new requests, and is removed after its last one
}

func (r relayed) id() string { return route.ID(r.server, r.peer.Name) }

func (r relayed) sameID(other relayed) bool { return r.id() == other.id() }

// relayed reports whether the member is a route through a peer.
func (m *member) relayed() bool { return m.through.Name != "" }

// maxDials returns how many connections the member may be opening at a time, or 0 for no limit.
// Only routes through peers have a limit. Such a route starts without connections, gets all waiting
// requests at once, and needs two TLS handshakes for each connection. If every request dialled,
// most would time out, and the route would count as failed.
func (m *member) maxDials() int {
	if m.relayed() {
		return 4
	}
	return 0
}

// verifiesTLS reports whether the connection to the server uses verified TLS, so that a peer could
// neither read nor forge its data.
func (m *member) verifiesTLS() bool {
	if m.perNode {
		return true
	}
	return m.tls != nil && !m.tls.InsecureSkipVerify
}

// addRelayed adds the routes through peers to the direct members, and returns the order of all
// members.
func addRelayed(members map[string]*member, order []string, routes []relayed) []string {
	for _, r := range routes {
		if direct := members[r.server]; direct != nil && direct.verifiesTLS() {
			m := *direct
			m.through = r.peer
			m.leaving = m.leaving || r.leaving
			members[r.id()] = &m
			order = append(order, r.id())
		}
	}
	return order
}

// dialThrough returns the dial func of a route through a peer. The peer applies its own egress proxy.
func (c *Cluster) dialThrough(id string, peer relay.Peer) httpclient.DialFunc {
	server, _ := route.Split(id)
	return func(ctx context.Context, _, _ string) (net.Conn, error) {
		return c.router.relay.Dial(ctx, peer, c.name, server)
	}
}

// Offer returns a func that connects directly to a server on behalf of a peer, or the reason for refusing.
// c may be nil.
func Offer(c *Cluster, id string) (relay.Connect, relay.Refusal) {
	if _, peer := route.Split(id); peer != "" {
		return nil, relay.SecondHop
	}
	if c == nil {
		return nil, relay.NotInPool
	}
	m := c.member(id)
	s, ok := c.group.Status(id)
	switch {
	case m == nil || !ok:
		return nil, relay.NotInPool
	case m.tls == nil:
		return nil, relay.Unencrypted
	case m.class(s.State, s.Cause) < balancer.Down:
		return m.connect, relay.Accepted
	}
	if peer, _ := c.router.bestTo(id); peer != "" {
		return nil, relay.SecondHop
	}
	return nil, relay.Unreachable
}
