package passthrough

import (
	"context"
	"math/rand/v2"
	"net"
	"slices"
	"sync"

	"github.com/kuberelay/kuberelay/balancer"
	"github.com/kuberelay/kuberelay/proxy/forward"
	"github.com/kuberelay/kuberelay/proxy/upstream"
)

// Cluster is the view of a cluster that passthrough connections use.
type Cluster struct {
	Route *forward.Cluster
	// Members returns the members of the cluster's pool.
	Members func() []Member
	// Dial opens a TCP connection to a member by its route, and tells the health checks of a failure.
	// It gives up early only if a better server is available. It calls [CheckLoop] for each address.
	Dial func(ctx context.Context, id string) (net.Conn, *Activity, error)
}

// Member is a member of a pool.
type Member struct {
	ID string
	// Names are the server's own addresses, as host:port.
	Names []string
	// Verified is the name, as host:port, for which the probes verify the server's certificate;
	// "" without TLS.
	Verified string
	// NodeCertificate says that the certificate lacks that name, and is for the server's own address.
	NodeCertificate bool
	// FirstHop is the host:port that is dialled: the server or an egress proxy. It is "" for a route
	// through a peer.
	FirstHop string
	// Silent is true if the server responds to no probe, and is used only as a fallback.
	Silent bool
}

type attempt = balancer.Attempt[*upstream.Upstream]

// dialAside runs dial on a goroutine of its own. Dialling grows the stack, and the connection's goroutine would
// keep that memory while it is idle.
func (c *connection) dialAside(cluster Cluster, members []Member, f Flight) (server net.Conn, a attempt, refused *refusal) {
	refused = noServer // the result after a panic
	var dialing sync.WaitGroup
	connectionGuard.GoIn(&dialing, func() { server, a, refused = c.dial(cluster, members, f) })
	dialing.Wait()
	return server, a, refused
}

// dial connects to the best server that accepts the connection. The caller ends the attempt.
func (c *connection) dial(cluster Cluster, members []Member, f Flight) (net.Conn, attempt, *refusal) {
	request := balancer.Request{Key: stickyKey(c.from), Kind: balancer.Upgrade, Passthrough: true}
	looping := map[string]bool{} // by FirstHop
	var unresponsive []string    // tried last, because a frozen server's kernel still accepts connections
	for _, m := range members {
		if m.Silent {
			unresponsive = append(unresponsive, m.ID)
		}
	}
	preferred := certifiedFor(members, c.target)
	for c.ctx.Err() == nil {
		responsive := request
		responsive.Tried = slices.Concat(request.Tried, unresponsive)
		a, ok := pick(cluster.Route.Pool, preferred, responsive)
		if !ok {
			a, ok = cluster.Route.Fallback(request)
		}
		if !ok {
			break
		}
		a.Report(balancer.Neutral) // a TCP handshake is no success for the circuit breaker
		ctx, abandon := context.WithCancelCause(c.withLoopCheck())
		f.Attempt(a.Value(), true, abandon)
		server, activity, err := cluster.Dial(ctx, a.ID())
		abandon(nil)
		if err == nil {
			c.activity.Store(activity)
			return server, a, nil
		}
		a.Done()
		request.Tried = append(request.Tried, a.ID())
		if i := slices.IndexFunc(members, func(m Member) bool { return m.ID == a.ID() }); i >= 0 && Looped(ctx) {
			looping[members[i].FirstHop] = true
		}
	}
	if len(looping) > 0 && !slices.ContainsFunc(members, func(m Member) bool { return !looping[m.FirstHop] }) {
		return nil, attempt{}, loop
	}
	cluster.Route.Health.NoUpstream()
	return nil, attempt{}, noServer
}

// stickyKey returns the name by which the balancer binds a client to a server: its whole IP address. Limits count an
// IPv6 /64 as one client, but that is often the subnet of all nodes.
func stickyKey(client net.Addr) string {
	if tcp, ok := client.(*net.TCPAddr); ok {
		return tcp.IP.String()
	}
	return "a local process"
}

// pick chooses a preferred member unless another one is in better health.
func pick(pool *balancer.Pool[*upstream.Upstream], preferred []string, r balancer.Request) (attempt, bool) {
	for _, id := range preferred {
		if a, ok := pool.PickMember(id, r); ok {
			return a, true
		}
	}
	return pool.Pick(r)
}

// certifiedFor returns, in random order, the members whose certificates a client that asked for
// target can be expected to accept; nil if that is all of them.
func certifiedFor(members []Member, target string) (ids []string) {
	for _, m := range members {
		hasName := !m.NodeCertificate && (target == "" || hostOf(m.Verified) == hostOf(target))
		if hasName || slices.ContainsFunc(m.Names, func(name string) bool { return canonical(name) == target }) {
			ids = append(ids, m.ID)
		}
	}
	if len(ids) == len(members) {
		return nil
	}
	rand.Shuffle(len(ids), func(i, j int) { ids[i], ids[j] = ids[j], ids[i] })
	return ids
}
