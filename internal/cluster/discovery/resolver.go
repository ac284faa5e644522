package discovery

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
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/health"
	"github.com/kuberelay/kuberelay/internal/kube/endpoints"
	"github.com/kuberelay/kuberelay/internal/run/wake"
	"github.com/kuberelay/kuberelay/proxy/upstream"
)

// A DNS name with several addresses becomes several upstreams, one for each address, so that each
// address has its own health. Until one of those addresses works, the name is an upstream too, which
// is dialled by name. This begins once the name has had two IPv4 or two IPv6 addresses. While only one of these
// families works, the other is left out.

const (
	// resolveInterval is how often names are looked up.
	resolveInterval = 5 * time.Second
	// resolveTimeout leaves a resolver the time for its two attempts.
	resolveTimeout = 15 * time.Second
	// MinResolveInterval is the minimum time between two lookups. It is needed because each failure of a
	// server triggers a lookup.
	MinResolveInterval = 500 * time.Millisecond
	// unlistedGrace is how long a working address still gets new requests after it has disappeared
	// from its name's records. Some name servers return a different subset of the addresses each
	// time.
	unlistedGrace = 30 * time.Second
)

// LookupFunc resolves a host name to IP addresses, like [net.Resolver.LookupNetIP].
type LookupFunc func(ctx context.Context, network, host string) ([]netip.Addr, error)

// Address is one upstream of a DNS name.
type Address struct {
	ID         string    // IP:port, or the name itself for the upstream that the addresses replace
	UnlistedAt time.Time // when the address disappeared from the name's records; zero while it is listed
	Leaving    bool      // the address gets no new requests, and is removed after its last one
}

// Resolver keeps the IP addresses of the servers' DNS names up to date. Its methods are safe for concurrent use.
type Resolver struct {
	Lookup LookupFunc // nil if each name is one upstream; Run and Resolve need it
	Last   LastAddresses

	cluster   ResolverCluster
	log       *zap.Logger
	wake      wake.Signal
	addresses atomic.Pointer[map[string][]Address]
	resolving atomic.Bool // a call of Resolve is under way
}

// NewResolver returns a Resolver that knows no address yet.
func NewResolver(c ResolverCluster, lookup LookupFunc, log *zap.Logger) *Resolver {
	r := &Resolver{Lookup: lookup, cluster: c, log: log, wake: wake.NewSignal()}
	r.addresses.Store(new(map[string][]Address))
	return r
}

// Addresses maps a name's host:port to its addresses. It omits names that have never had several. The map must not
// be changed.
func (r *Resolver) Addresses() map[string][]Address { return *r.addresses.Load() }

// Adopt replaces the addresses, and makes them upstreams.
func (r *Resolver) Adopt(addresses map[string][]Address) error {
	r.addresses.Store(&addresses)
	return r.cluster.Update()
}

// Wake requests a lookup before the next interval.
func (r *Resolver) Wake() { r.wake.Send() }

// Run looks up the servers' names at intervals, until ctx ends.
func (r *Resolver) Run(ctx context.Context) {
	for tick := time.Tick(resolveInterval); ; {
		r.Resolve(ctx, time.Now())
		if !wake.Sleep(ctx, nil, time.After(MinResolveInterval)) || !wake.Sleep(ctx, r.wake, tick) {
			return
		}
	}
}

// RefreshStale resolves the names once during idle mode, if any has several addresses. Such addresses are
// dialled without a DNS lookup, and may have been reassigned to other machines.
func (r *Resolver) RefreshStale(ctx context.Context) {
	if len(r.Addresses()) > 0 {
		r.Resolve(ctx, time.Now())
	}
}

// Resolve looks up the servers' names, and updates the upstreams. A name whose lookup fails keeps its addresses.
func (r *Resolver) Resolve(ctx context.Context, now time.Time) {
	if !r.resolving.CompareAndSwap(false, true) {
		return // another call is already doing the work
	}
	defer r.resolving.Store(false)
	c := r.cluster
	before := r.Addresses()
	next := make(map[string][]Address)
	for _, u := range r.namedServers() {
		name := upstream.HostPort(u)
		previous := before[name]
		listed := r.lookupAddresses(ctx, u, previous)
		if previous == nil && listed != nil {
			previous = []Address{{ID: name}}
		}
		if previous != nil {
			next[name] = r.merge(name, previous, listed, now)
		}
	}
	if !maps.EqualFunc(before, next, slices.Equal) {
		if err := r.Adopt(next); err != nil {
			r.log.Warn("cannot use the addresses of the API servers' names; keeping the previous ones", zap.Error(err))
		}
	}
	ready := func(a Address) bool { return c.State(a.ID) == health.Ready }
	for name, addresses := range next {
		// A name is no longer probed once its addresses replace it, so move its watches to them.
		// Streams that cannot be resumed stay open, as they would with kubectl.
		if !c.Has(name) && slices.ContainsFunc(addresses, ready) {
			c.MoveWatches(name)
		}
	}
}

// namedServers returns the configured servers that have a DNS name and no egress proxy.
func (r *Resolver) namedServers() []*url.URL {
	endpoint := r.cluster.Endpoint()
	servers := []*url.URL{endpoint.URL}
	for _, server := range r.cluster.Config().Servers {
		if u, err := config.ParseServer(server); err == nil { // the cluster reports invalid servers
			servers = append(servers, u)
		}
	}
	return slices.DeleteFunc(servers, func(u *url.URL) bool {
		return net.ParseIP(u.Hostname()) != nil || !Direct(endpoint, u)
	})
}

// Direct reports whether a server is reached without an egress proxy, which would resolve
// the name by itself.
func Direct(endpoint *auth.Endpoint, server *url.URL) bool {
	via, err := endpoint.Proxy(&http.Request{URL: server, Header: http.Header{}})
	return err == nil && via == nil
}

// lookupAddresses returns the addresses, as IP:port, to use as a server's upstreams. It returns nil if the
// lookup fails, or if the name has never had several addresses.
func (r *Resolver) lookupAddresses(ctx context.Context, server *url.URL, previous []Address) []string {
	ctx, cancel := context.WithTimeout(ctx, resolveTimeout)
	defer cancel()
	name := upstream.HostPort(server)
	host, port, _ := net.SplitHostPort(name) // cannot fail: HostPort has joined them
	ips, err := r.Lookup(ctx, "ip", host)
	if err != nil {
		r.log.Debug("cannot look up the name of an API server", zap.String("name", host), zap.Error(err))
		return nil
	}
	v4, v6 := endpoints.Families(ips, port)
	listed := slices.Concat(v4, v6)
	r.Last.Update(name, listed)
	if previous == nil && len(v4) < 2 && len(v6) < 2 {
		return nil // this is one server, and package net tries both its IPv4 and its IPv6 address
	}
	// Many machines can route only one of IPv4 and IPv6. Omit a family that does not work, or its addresses
	// would be DOWN forever. It is added again as soon as the other family fails.
	works4 := slices.ContainsFunc(v4, r.cluster.Works)
	works6 := slices.ContainsFunc(v6, r.cluster.Works)
	switch {
	case works4 && !works6:
		listed = v4
	case works6 && !works4:
		listed = v6
	}
	if !slices.Equal(listed, listedIn(name, previous)) {
		r.log.Info("the name of an API server has other addresses",
			zap.String("name", host), zap.Strings("addresses", listed))
	}
	return listed
}

// listedIn returns the addresses that a name had at its last lookup.
func listedIn(name string, addresses []Address) (ids []string) {
	for _, a := range addresses {
		if a.UnlistedAt.IsZero() && a.ID != name {
			ids = append(ids, a.ID)
		}
	}
	return ids
}

// merge combines a name's previous addresses with the result of a lookup. An address that was removed from
// DNS stays an upstream until its last request ends: its exec sessions must continue, and it must still be
// probed so that its watches move if it becomes unresponsive.
func (r *Resolver) merge(name string, previous []Address, listed []string, now time.Time) (next []Address) {
	if len(listed) == 0 {
		listed = listedIn(name, previous)
	}
	for _, id := range listed {
		next = append(next, Address{ID: id})
	}
	for _, a := range previous {
		if a.ID == name && !slices.ContainsFunc(listed, r.cluster.Works) {
			next = append(next, a)
		}
		if a.ID == name || slices.Contains(listed, a.ID) {
			continue
		}
		if a.Leaving && !r.cluster.Busy(a.ID) {
			continue
		}
		if a.UnlistedAt.IsZero() {
			a.UnlistedAt = now
		}
		// The address may have been reassigned, and its new owner must not get the credential. So it gets
		// new requests only while both its certificate and its cluster are verified.
		trusted := r.cluster.Verified(a.ID) && VerifiesCerts(r.cluster.Endpoint())
		a.Leaving = a.Leaving || !trusted || !r.cluster.Works(a.ID) || now.Sub(a.UnlistedAt) >= unlistedGrace
		next = append(next, a)
	}
	return next
}
