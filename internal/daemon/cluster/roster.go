package cluster

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/auth"
	"github.com/kuberelay/kuberelay/balancer"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/health"
	"github.com/kuberelay/kuberelay/internal/daemon/verify"
	"github.com/kuberelay/kuberelay/internal/relay/route"
	"github.com/kuberelay/kuberelay/proxy/upstream"
)

// roster has a cluster's upstreams. It keeps the health checks and the balancer's pool in line with
// them.
type roster struct {
	cluster *Cluster
	members published[map[string]*member] // by ID
	// byName is the kubeconfig's server by its name, for last tries. It is not among the members
	// while the name's addresses are. It is nil if that server is a removed host.
	byName published[*member]

	mu      sync.Mutex                    // serialises changes, and guards what follows
	removed map[string]context.CancelFunc // by ID; each ends [Hooks.Removed]
	drained []string                      // the upstreams that operators have drained
	closed  bool
}

func (r *roster) all() map[string]*member { return r.members.load() }

// withByName returns the members and byName, by ID.
func (r *roster) withByName() map[string]*member {
	all, m := r.all(), r.byName.load()
	if m != nil && all[m.name] == nil {
		all = maps.Clone(all)
		all[m.name] = m
	}
	return all
}

// update calls refresh, and then reports the change to the hooks.
func (r *roster) update() error {
	if err := r.refresh(); err != nil {
		return err
	}
	r.cluster.hooks.Changed()
	return nil
}

// refresh brings the upstreams in line with the kubeconfig, the configuration and the last
// discovery. Upstreams that stay keep their connections. Removed upstreams may finish their
// requests. After an error, nothing has changed.
func (r *roster) refresh() error {
	c := r.cluster
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.closed {
		return nil
	}
	wanted, order, err := r.plan(c.config.Load())
	if err != nil {
		return err
	}
	old := r.withByName()
	members, targets := make(map[string]*member, len(order)), make([]health.Target, 0, len(order))
	for _, id := range order {
		m := wanted[id]
		initial := health.Suspect
		if m.source == admin.SourceDiscovered || m.relayed() || m.address != "" {
			initial = health.Down
		}
		server, _ := route.Split(id)
		members[id], targets = m, append(targets, health.Target{ID: id, Server: server, URL: m.url, Address: m.address, Initial: initial})
		if back := r.removed[id]; back != nil {
			back()
			delete(r.removed, id)
		}
	}
	var byName *member
	identity, addresses := c.identity.Load(), make(map[*verify.Record]verify.Address)
	for id, m := range wanted {
		addresses[m.record] = m.describe(members[id] != nil)
		if m.byName() {
			byName = m
		}
	}
	identity.SetAddresses(addresses, time.Now())
	r.members.store(members)
	r.byName.store(byName)
	c.group.Set(targets)
	r.fillPool(order)
	for id, m := range old {
		if m.identity != identity { // the kubeconfig has changed
			m.identity.SetAddresses(nil, time.Now())
		}
		if now := wanted[id]; now == nil || now.upstream != m.upstream {
			m.upstream.Close()
			c.prober.http.Forget(id)
		}
	}
	return nil
}

// plan lists the upstreams that the cluster would have under a configuration, and creates the new
// ones. wanted also has the upstream for byName. r.mu is held.
func (r *roster) plan(with *config.Cluster) (wanted map[string]*member, order []string, err error) {
	c := r.cluster
	endpoint := c.kubeconfig.Endpoint()
	var discovered serverList
	discovers := with.Discovery.Mode == config.DiscoverEndpoints
	if discovers && !c.hosts.serverIsHost.Load() {
		discovered = c.discovery.found.load()
	}
	if wanted, order, err = membersOf(endpoint, with.Servers, c.names.addresses.load(), discovered); err != nil {
		return nil, nil, err
	}
	if discovers {
		advertised, removed := c.hosts.members(endpoint)
		order = dropHosts(wanted, addHosts(wanted, order, endpoint, advertised), removed)
	}
	order = addRelayed(wanted, order, c.router.routes.load())
	addByName(wanted, endpoint)
	identity, old := c.identityOf(endpoint), r.withByName()
	for id, m := range wanted {
		// A verification survives a new client certificate, but not a new URL or route.
		m.identity, m.record = identity, identity.Record(fmt.Sprintln(id, m.url, m.through))
		if before := old[id]; before != nil && before.record == m.record && before.same(m) {
			m.upstream, m.proxy, m.dial, m.connect, m.tls, m.known = before.upstream, before.proxy, before.dial, before.connect, before.tls, before.known
			continue
		}
		m.known = &known{original: !c.everReady.Load()}
		if err = m.open(c, id, endpoint); err != nil {
			return nil, nil, err
		}
	}
	return wanted, order, nil
}

// addByName adds the kubeconfig's server by its name, if only the name's addresses are members.
func addByName(members map[string]*member, e *auth.Endpoint) {
	name := upstream.HostPort(e.URL)
	if members[name] == nil && slices.ContainsFunc(slices.Collect(maps.Values(members)), func(m *member) bool { return m.source == admin.SourceKubeconfig }) {
		members[name] = newMember(e, e.URL, admin.SourceKubeconfig, e.URL.Hostname(), address{id: name})
	}
}

// fillPool gives the balancer the members with their states. Until its first probe, a member ranks
// below the server that kubectl would use. r.mu is held.
func (r *roster) fillPool(order []string) {
	c := r.cluster
	c.metrics.SetUpstreams(c.name, order)
	members := make([]balancer.Member[*upstream.Upstream], 0, len(order))
	// A person may reach discovered addresses only over a VPN. The hosts of a service are shared out.
	prefersOwn := c.personal && !slices.ContainsFunc(order, func(id string) bool { return r.all()[id].configured() || r.all()[id].advertised })
	for _, s := range c.group.Snapshot() {
		m, rank := r.all()[s.ID], class(s.State, s.Cause)
		if rank == balancer.Suspect && !m.probed.Load() && !m.byName() {
			m.assumed, rank = true, balancer.Degraded
		}
		members = append(members, balancer.Member[*upstream.Upstream]{ID: s.ID, Value: m.upstream, Class: rank, Preferred: prefersOwn && m.own()})
		m.record.SetDown(s.State == health.Down)
		c.metrics.Upstream(c.name, s.ID).State(s.State.String())
	}
	c.pool.Set(members)
	r.syncDrained()
}

// retire ends the requests at an upstream that the cluster no longer has.
func (r *roster) retire(id string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.withByName()[id] == nil {
		r.removed[id] = r.cluster.tasks.run(func(ctx context.Context) { r.cluster.hooks.Removed(ctx, id) })
	}
}

// close retires the connections. Requests in flight may finish.
func (r *roster) close() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.closed = true
	for id, m := range r.withByName() {
		m.upstream.Close()
		r.cluster.prober.http.Forget(id)
	}
	r.cluster.pool.Set(nil) // ends the breakers' timers
}
