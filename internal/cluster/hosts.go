package cluster

import (
	"bytes"
	"context"
	"maps"
	"net/http"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/auth"
	"github.com/kuberelay/kuberelay/health"
	"github.com/kuberelay/kuberelay/internal/cluster/discovery"
	"github.com/kuberelay/kuberelay/internal/hosts"
	"github.com/kuberelay/kuberelay/internal/kube/endpoints"
	"github.com/kuberelay/kuberelay/internal/run/wake"
	"github.com/kuberelay/kuberelay/proxy/forward"
)

// hostDiscovery handles a cluster whose upstreams are other kuberelay hosts. It learns which hosts
// exist from their responses to the probes. Package hosts defines the protocol.
type hostDiscovery struct {
	cluster      *Cluster
	upstreams    hosts.Upstreams // which upstreams are hosts
	wake         wake.Signal     // a probe has new information for run
	serverIsHost atomic.Bool     // the kubeconfig's server is a host, so API servers must not be discovered
	// serverIsListed is true if the kubeconfig lists its server as a host. That decides only how messages are worded.
	serverIsListed atomic.Bool

	responded     chan struct{} // closed when some probe has shown whether the upstreams are hosts
	respondedOnce sync.Once

	mu       sync.Mutex     // never held while memberSet.mu is taken
	origin   string         // the kubeconfig origin that hostList belongs to; guarded by mu
	hostList *hosts.Service // guarded by mu
	saved    []byte         // the content of the cache file; guarded by mu
}

// open loads the hosts from the kubeconfig and from the cache. It changes nothing if the kubeconfig's
// origin is the same as before.
func (f *hostDiscovery) open() {
	c := f.cluster
	origin := c.kubeconfig.Endpoint().Origin
	var seeds []string
	if read := c.config.Load().Connection.Hosts; read != nil {
		var err error
		if seeds, err = read(); err != nil {
			c.log.Warn("cannot use the kubeconfig's list of hosts; write it again with kuberelay kubeconfig",
				zap.Error(err))
		}
	}
	f.serverIsListed.Store(ListsServer(c.kubeconfig.Endpoint(), seeds))
	hostList := hosts.NewService(seeds, c.cache.LoadHosts(origin))
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.origin != origin {
		f.origin = origin
		f.hostList = hostList
		f.saved = hostList.Memory()
		f.upstreams.Reset()
		f.serverIsHost.Store(false)
	}
}

// members returns the hosts that are to be upstreams under the given kubeconfig, and the IDs of the
// hosts that operators have removed.
func (f *hostDiscovery) members(e *auth.Endpoint) (advertised []hosts.Member, removed []string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.origin != e.Origin || !discovery.VerifiesCerts(e) {
		return nil, nil
	}
	return f.hostList.Members(), f.hostList.Removed()
}

// isAmong reports whether one of some hosts has the member's name or address.
func (m *member) isAmong(advertised []hosts.Member) bool {
	return slices.ContainsFunc(advertised, func(h hosts.Member) bool { return strings.EqualFold(h.ID, m.name) || h.ID == m.address })
}

// removedAs returns the member's name or address if that is among the removed hosts, and otherwise "".
func (m *member) removedAs(removed []string) string {
	for _, host := range []string{m.name, m.address} {
		if slices.Contains(removed, strings.ToLower(host)) {
			return host
		}
	}
	return ""
}

// dropHosts deletes removed hosts from members, and returns the order of the remaining ones. If none would
// remain, it keeps all, because kuberelay could otherwise never learn that a removal was undone.
func dropHosts(members map[string]*member, order, removed []string) []string {
	left := slices.DeleteFunc(slices.Clone(order), func(id string) bool { return members[id].removedAs(removed) != "" })
	if len(left) == 0 {
		return order
	}
	maps.DeleteFunc(members, func(_ string, m *member) bool { return m.removedAs(removed) != "" })
	return left
}

// addHosts adds advertised hosts to the upstreams, and returns the order of all upstreams.
func addHosts(members map[string]*member, order []string, e *auth.Endpoint, advertised []hosts.Member) []string {
	for _, h := range advertised {
		if slices.ContainsFunc(order, func(id string) bool { return members[id].name == h.ID }) {
			continue
		}
		if resolved := members[h.ID]; resolved == nil {
			order = append(order, h.ID)
		} else if !resolved.leaving || h.Leaving { // otherwise the address has left a name, but is still a host
			continue
		}
		at := discovery.Address{ID: h.ID, Leaving: h.Leaving}
		m := newMember(e, withHost(e.URL, h.URL.Host), admin.SourceDiscovered, e.URL.Hostname(), at)
		// A CA from the kubeconfig is trusted for any host name. But anybody can get a certificate from the
		// system's CAs, so with those the certificate must have the name of the kubeconfig's server.
		if len(e.Authority) > 0 {
			m.tls.ServerName = h.URL.Hostname()
		}
		m.advertised = true
		m.listed = h.Listed
		m.unlisted = h.Leaving
		members[h.ID] = m
	}
	return order
}

// onProbe records what a probe that began at the given time shows about a host.
func (f *hostDiscovery) onProbe(m *member, began time.Time, r health.Result) {
	c := f.cluster
	id := m.upstream.ID
	switch {
	case r.Revoked:
		f.upstreams.Revoked(id)
	case r.Host != nil, passedAuthentication(r):
		first := r.Host != nil && !f.upstreams.Any()
		f.upstreams.Accepted(id, began, r.Host != nil)
		if first {
			c.groups.RefreshSoon() // hosts are asked in another way: see [hostDiscovery.get]
		}
	case r.Kind == health.Certificate && m.advertised:
		c.metrics.HostRefused(c.name, admin.HostCertificate)
	}
}

// passedAuthentication reports whether a probe has passed, and was neither unauthenticated nor
// rate-limited. A host always includes its report in such a response.
func passedAuthentication(r health.Result) bool {
	return r.Kind == health.Pass && r.Code != http.StatusUnauthorized && r.Code != http.StatusTooManyRequests
}

// recordHostList records the list of hosts in a probe's result, if the upstream may get requests.
func (f *hostDiscovery) recordHostList(m *member, r health.Result, usable bool) {
	if m.upstream.Origin != f.cluster.kubeconfig.Endpoint().Origin {
		return
	}
	trusted := r.Host
	if !usable || m.tls == nil { // without TLS, anybody on the network path could have written the list
		trusted = nil
	}
	f.mu.Lock()
	if f.origin == m.upstream.Origin {
		f.hostList.SetReport(m.upstream.ID, trusted)
	}
	f.mu.Unlock()
	if trusted != nil && m.source != admin.SourceFlag {
		f.serverIsHost.Store(true)
	}
	if r.Code != 0 && r.Code != http.StatusUnauthorized {
		f.respondedOnce.Do(func() { close(f.responded) })
	}
	if f.upstreams.Any() {
		f.wake.Send()
	}
}

// forget is called when an upstream is removed.
func (f *hostDiscovery) forget(id string) {
	f.upstreams.Forget(id)
	f.mu.Lock()
	defer f.mu.Unlock()
	f.hostList.SetReport(id, nil)
}

// run adds and removes hosts as they come and go, until ctx ends. A probe cannot do that itself,
// because its own upstream may be the one that is removed.
func (f *hostDiscovery) run(ctx context.Context) {
	c := f.cluster
	serverIsHost := false
	for wake.Sleep(ctx, f.wake, nil) {
		previous := c.members.all()
		discovers := c.discovery.Enabled() // even without it, hosts end the preference for the primary
		if changed := discovers && f.updateList(); changed || serverIsHost != f.serverIsHost.Load() {
			serverIsHost = f.serverIsHost.Load()
			if err := c.members.update(); err != nil {
				c.log.Warn("cannot use the advertised hosts; keeping the previous ones", zap.Error(err))
			}
			f.retireRemoved(previous)
		}
		if serverIsHost && discovers {
			c.discovery.SetResult(endpoints.Hosts)
		}
	}
}

// retireRemoved ends the requests to those of the previous upstreams that an operator has removed.
func (f *hostDiscovery) retireRemoved(previous map[string]*member) {
	c := f.cluster
	_, removed := f.members(c.kubeconfig.Endpoint())
	names := make(map[string]bool)
	for id, m := range previous {
		name := m.removedAs(removed)
		if name == "" || c.member(id) != nil {
			continue
		}
		names[name] = true
		// The name may have requests even after its addresses have replaced it.
		c.members.retireDropped([]location{m.location(), {name, m.upstream.Path}})
	}
	for name := range names {
		c.log.Warn("an operator has removed the host; it gets no more requests or credentials", zap.String("host", name))
	}
}

// updateList updates the list of hosts from their health and load, and caches it for the next start. It
// reports whether the list has changed.
func (f *hostDiscovery) updateList() (changed bool) {
	c := f.cluster
	standings := make(map[string]hosts.Standing)
	for _, m := range c.pool.Status() {
		s, _ := c.group.Status(m.ID)
		member := c.member(m.ID)
		probed := member != nil && member.probed.Load() // false while its verification awaits the primary
		down := probed && !s.LastProbe.IsZero() && !isUsable(s)
		standings[m.ID] = hosts.Standing{Down: down, Away: s.State == health.Down, Busy: m.InFlight+m.Streams > 0}
	}
	f.mu.Lock()
	changed = f.hostList.Follow(standings, time.Now())
	origin := f.origin
	members := f.hostList.Members()
	memory := f.hostList.Memory()
	saved := f.saved
	f.saved = memory
	f.mu.Unlock()
	if !bytes.Equal(memory, saved) {
		c.cache.SaveHosts(origin, memory)
	}
	if changed {
		var urls []string
		for _, m := range members {
			urls = append(urls, m.URL.String())
		}
		c.log.Info("hosts discovered", zap.Strings("hosts", urls))
	}
	return changed
}

// firstProbeWait is how long discovery waits for the first probe response. It exceeds the probe interval.
const firstProbeWait = 3 * time.Second

// areHosts reports whether some upstream is a host. At startup, it waits for the first probe response.
func (f *hostDiscovery) areHosts(ctx context.Context) bool {
	wake.Sleep(ctx, f.responded, time.After(firstProbeWait))
	return f.upstreams.Any()
}

// get sends a request for API group discovery. Hosts are asked for the APIServices at a path of their own,
// which needs no permission to list them. Without that list, watches of custom resources cannot be resumed.
func (f *hostDiscovery) get(ctx context.Context, path, accept string) (body []byte, status int, err error) {
	if f.cluster.usage.gate.Resting() {
		return nil, 0, errIdle
	}
	get := f.cluster.route.Get
	if strings.HasSuffix(path, "/apiservices") && f.areHosts(ctx) {
		// After a transient failure, the 403 of the ordinary path would count as final.
		body, status, err = get(ctx, hosts.GroupsPath, accept)
		if err != nil || status == http.StatusOK || forward.Transient(status) {
			return body, status, err
		}
	}
	return get(ctx, path, accept)
}
