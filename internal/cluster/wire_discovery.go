package cluster

import (
	"context"
	"net"
	"net/url"
	"time"

	"go.uber.org/zap"

	"github.com/kuberelay/kuberelay/auth"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/health"
	"github.com/kuberelay/kuberelay/internal/cluster/discovery"
	"github.com/kuberelay/kuberelay/internal/cluster/verify"
)

// This file shows the cluster to server discovery, and to the resolver of the servers' names.

// wireDiscovery needs the kubeconfig. It reads the servers that an earlier process has cached.
func (c *Cluster) wireDiscovery(o *Options) {
	lookup := o.Lookup
	if lookup == nil && o.Dial == nil {
		lookup = net.DefaultResolver.LookupNetIP
	}
	c.cache = discovery.Cache{Directory: o.Directory, Log: c.log}
	c.names = discovery.NewResolver(resolvedCluster{clusterSettings{c}}, lookup, c.log)
	c.discovery = discovery.NewFinder(discoveredCluster{clusterSettings{c}}, discovery.Options{
		Cache: c.cache, Log: c.log, Dial: c.dial, Lookup: lookup, Rest: o.Rest, FollowsKubeconfig: o.followsKubeconfig(),
	})
}

// DropUnlisted stops retaining a server that the cluster no longer lists. It ignores other upstreams.
//
// An operator drops such a server by draining it. The drain stays in force, so if the server returns, it is
// drained until the operator undoes that.
func (c *Cluster) DropUnlisted(id string) { c.discovery.DropUnlisted(id) }

// usesDiscovery reports whether discovery is enabled, and a lookup may find servers.
func (c *Cluster) usesDiscovery() bool { return c.discovery.Useful() && !c.hosts.upstreams.Any() }

// works reports whether an upstream has responded to a probe, and may still get requests.
func (c *Cluster) works(id string) bool {
	s, _ := c.group.Status(id)
	m := c.member(id)
	return m != nil && m.responded.Load() && isUsable(s)
}

// clusterSettings implements [discovery.Cluster].
type clusterSettings struct{ c *Cluster }

func (s clusterSettings) Config() *config.Cluster      { return s.c.config.Load() }
func (s clusterSettings) Endpoint() *auth.Endpoint     { return s.c.kubeconfig.Endpoint() }
func (s clusterSettings) State(id string) health.State { return s.c.group.State(id) }
func (s clusterSettings) Update() error                { return s.c.members.update() }

// resolvedCluster implements [discovery.ResolverCluster].
type resolvedCluster struct{ clusterSettings }

func (r resolvedCluster) Has(id string) bool   { return r.c.member(id) != nil }
func (r resolvedCluster) Works(id string) bool { return r.c.works(id) }
func (r resolvedCluster) Busy(id string) bool  { return r.c.busy(id) }

func (r resolvedCluster) Verified(id string) bool {
	m := r.c.member(id)
	return m != nil && m.verified()
}

func (r resolvedCluster) MoveWatches(id string) {
	r.c.tasks.run(func(ctx context.Context) { r.c.hooks.MoveWatches(ctx, id) })
}

// discoveredCluster implements [discovery.FinderCluster].
type discoveredCluster struct{ clusterSettings }

func (d discoveredCluster) AwaitFirstProbe(ctx context.Context) { d.c.hosts.areHosts(ctx) }

// ServerIsHost also counts another of the kubeconfig's hosts, which may respond first.
func (d discoveredCluster) ServerIsHost() bool {
	for id, m := range d.c.members.all() {
		if m.advertised && d.c.hosts.upstreams.Is(id) {
			return true
		}
	}
	return d.c.hosts.serverIsHost.Load()
}

func (d discoveredCluster) Get(ctx context.Context, path, accept string) (body []byte, status int, err error) {
	return d.c.route.Get(ctx, path, accept)
}

func (d discoveredCluster) Members() map[string]discovery.Member {
	all := make(map[string]discovery.Member)
	for id, m := range d.c.members.all() {
		state := m.record.State(time.Now())
		all[id] = discovery.Member{
			URLs: []*url.URL{m.url, withHost(m.url, id)}, Origin: m.identity.origin,
			Verified: state == verify.Verified, Foreign: state == verify.Foreign, Worked: m.worked.Load(),
		}
	}
	return all
}

func (d discoveredCluster) OnResult(changed bool) {
	if changed {
		d.c.failover.due.Store(true)
	}
	d.c.logFailover()
	d.c.progress.send()
}

func (d discoveredCluster) OnDropped() {
	c := d.c
	if err := c.members.refresh(); err != nil {
		c.log.Warn("cannot drop an unlisted API server", zap.Error(err))
	}
	c.tasks.run(func(context.Context) { c.hooks.Changed() }) // the caller of a drain may hold the hook's lock
}
