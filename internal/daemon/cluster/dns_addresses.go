package cluster

import (
	"context"
	"maps"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"slices"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"github.com/kuberelay/kuberelay/auth"
	"github.com/kuberelay/kuberelay/balancer"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/health"
	"github.com/kuberelay/kuberelay/internal/kube/endpoints"
	"github.com/kuberelay/kuberelay/proxy/upstream"
)

// A DNS name with several addresses becomes several upstreams, one for each address, so that each
// address has its own health. Until one of those addresses works, the name is an upstream too, which
// is dialled by name.

const (
	// resolveInterval is how often names are looked up.
	resolveInterval = 5 * time.Second
	// resolveTimeout leaves a resolver the time for its two attempts.
	resolveTimeout = 15 * time.Second
	// resolveGap is the minimum time between two lookups. It is needed because each failure of a
	// server triggers a lookup.
	resolveGap = 500 * time.Millisecond
	// unlistedFor is how long a working address still gets new requests after it has disappeared
	// from its name's records. Some name servers return a different subset of the addresses each
	// time.
	unlistedFor = 30 * time.Second
)

// LookupFunc is [net.Resolver.LookupNetIP].
type LookupFunc func(ctx context.Context, network, host string) ([]netip.Addr, error)

// address is one of the upstreams of a name.
type address struct {
	id      string    // IP:port, or the name itself for the upstream that the addresses replace
	lost    time.Time // when the address disappeared from the name's records; zero while it is listed
	leaving bool      // the address gets no new requests, and is removed after its last one
}

// resolver follows the addresses of a cluster's names.
type resolver struct {
	cluster *Cluster
	lookup  LookupFunc // nil if each name is one upstream
	early   signal     // a name's addresses may have changed
	// addresses has those of each name that has had several, by the name's host:port.
	addresses published[map[string][]address]
	reached   lastAddresses
	resolving atomic.Bool // a call of resolve is under way
}

// run looks up the servers' names at intervals, until ctx ends.
func (r *resolver) run(ctx context.Context) error {
	tick := time.NewTicker(resolveInterval)
	defer tick.Stop()
	for {
		r.resolve(ctx, time.Now())
		select {
		case <-ctx.Done():
			return nil
		case <-time.After(resolveGap):
		}
		select {
		case <-ctx.Done():
			return nil
		case <-tick.C:
		case <-r.early:
		}
	}
}

// catchUp looks up the names during a rest, if one of them has several addresses. Those are dialled
// without a lookup, and may be another machine's by now.
func (r *resolver) catchUp(ctx context.Context) {
	if len(r.addresses.load()) > 0 {
		r.resolve(ctx, time.Now())
	}
}

// resolve looks up the servers' names, and brings the upstreams in line with the answers.
// A name whose lookup fails keeps its addresses.
func (r *resolver) resolve(ctx context.Context, now time.Time) {
	if !r.resolving.CompareAndSwap(false, true) {
		return // the lookup under way will do
	}
	defer r.resolving.Store(false)
	c := r.cluster
	before, next := r.addresses.load(), make(map[string][]address)
	for _, u := range r.namedServers() {
		name := upstream.HostPort(u)
		had := before[name]
		listed := r.listed(ctx, u, had)
		if had == nil && listed != nil {
			had = []address{{id: name}}
		}
		if had != nil {
			next[name] = r.follow(name, had, listed, now)
		}
	}
	if !maps.EqualFunc(before, next, slices.Equal) {
		r.addresses.store(next)
		if err := c.roster.update(); err != nil {
			c.log.Warn("cannot use the addresses of the API servers' names; keeping the previous ones", zap.Error(err))
		}
	}
	for name, addresses := range next {
		// No probe watches over a stream that was opened by name. Those that cannot move stay, as
		// they would with kubectl.
		if c.member(name) == nil && slices.ContainsFunc(addresses, func(a address) bool { return c.group.State(a.id) == health.Ready }) {
			c.tasks.run(func(ctx context.Context) { c.hooks.MoveWatches(ctx, name) })
		}
	}
}

// namedServers are the configured servers whose names this host resolves.
func (r *resolver) namedServers() []*url.URL {
	endpoint := r.cluster.kubeconfig.Endpoint()
	servers := []*url.URL{endpoint.URL}
	for _, server := range r.cluster.config.Load().Servers {
		if u, err := config.ParseServer(server); err == nil { // refresh reports invalid servers
			servers = append(servers, u)
		}
	}
	return slices.DeleteFunc(servers, func(u *url.URL) bool { return net.ParseIP(u.Hostname()) != nil || !direct(endpoint, u) })
}

// direct reports whether a server is reached without an egress proxy, which would resolve
// the name by itself.
func direct(endpoint *auth.Endpoint, server *url.URL) bool {
	via, err := endpoint.Proxy(&http.Request{URL: server, Header: http.Header{}})
	return err == nil && via == nil
}

// listed looks up the addresses, as IP:port, that are to be a server's upstreams. It returns nil if
// the lookup fails, or if the name has never had several addresses.
func (r *resolver) listed(ctx context.Context, server *url.URL, had []address) []string {
	ctx, cancel := context.WithTimeout(ctx, resolveTimeout)
	defer cancel()
	name := upstream.HostPort(server)
	host, port, _ := net.SplitHostPort(name) // cannot fail: HostPort has joined them
	ips, err := r.lookup(ctx, "ip", host)
	if err != nil {
		r.cluster.log.Debug("cannot look up the name of an API server", zap.String("name", host), zap.Error(err))
		return nil
	}
	v4, v6 := endpoints.Families(ips, port)
	r.reached.keepOnly(name, slices.Concat(v4, v6))
	if had == nil && len(v4) < 2 && len(v6) < 2 {
		return nil // this is one server, and package net tries both its IPv4 and its IPv6 address
	}
	// Many hosts have no route for either IPv4 or IPv6. Leave out a family that does not work, or
	// its addresses would be DOWN for ever. It comes back as soon as the other family fails.
	listed := slices.Concat(v4, v6)
	switch works4, works6 := slices.ContainsFunc(v4, r.works), slices.ContainsFunc(v6, r.works); {
	case works4 && !works6:
		listed = v4
	case works6 && !works4:
		listed = v6
	}
	if !slices.Equal(listed, listedIn(name, had)) {
		r.cluster.log.Info("the name of an API server has other addresses", zap.String("name", host), zap.Strings("addresses", listed))
	}
	return listed
}

// listedIn returns the addresses that a name had at its last lookup.
func listedIn(name string, addresses []address) (ids []string) {
	for _, a := range addresses {
		if a.lost.IsZero() && a.id != name {
			ids = append(ids, a.id)
		}
	}
	return ids
}

// follow returns the addresses of a name after a lookup. An address that is no longer listed stays
// an upstream until its last request has ended. A change in DNS must not end a shell, and the
// address must still be probed so that its watches move if it stops answering.
func (r *resolver) follow(name string, had []address, listed []string, now time.Time) (next []address) {
	if len(listed) == 0 {
		listed = listedIn(name, had)
	}
	for _, id := range listed {
		next = append(next, address{id: id})
	}
	for _, a := range had {
		if a.id == name && !slices.ContainsFunc(listed, r.works) {
			next = append(next, a)
		}
		if a.id == name || slices.Contains(listed, a.id) || a.leaving && !r.cluster.busy(a.id) {
			continue
		}
		if a.lost.IsZero() {
			a.lost = now
		}
		// Another machine may have the address by now. Without verified certificates, that machine
		// would get the credential. An address without a proof had only the name to vouch for it.
		m := r.cluster.member(a.id)
		a.leaving = a.leaving || !r.works(a.id) || m == nil || !m.verified() || now.Sub(a.lost) >= unlistedFor || !verifies(r.cluster.kubeconfig.Endpoint())
		next = append(next, a)
	}
	return next
}

// works reports whether an upstream has answered a probe, and may still get requests.
func (r *resolver) works(id string) bool {
	s, _ := r.cluster.group.Status(id)
	m := r.cluster.member(id)
	return m != nil && m.answered.Load() && class(s.State, s.Cause) < balancer.Down
}
