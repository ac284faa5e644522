package cluster

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/auth"
	"github.com/kuberelay/kuberelay/balancer"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/health"
	"github.com/kuberelay/kuberelay/internal/cluster/discovery"
	"github.com/kuberelay/kuberelay/internal/cluster/testread"
	"github.com/kuberelay/kuberelay/internal/cluster/verify"
	"github.com/kuberelay/kuberelay/internal/relay/route"
	"github.com/kuberelay/kuberelay/proxy/passthrough"
	"github.com/kuberelay/kuberelay/proxy/upstream"
)

// memberSet holds a cluster's upstreams, and keeps the health group and the balancer's pool in sync with them.
type memberSet struct {
	cluster *Cluster
	byID    atomic.Pointer[map[string]*member]
	// byName is the kubeconfig's server, dialled by name, which is the fallback. It is not in byID once the
	// name's addresses have replaced it. It is nil if that server is a removed host.
	byName atomic.Pointer[member]

	mu         sync.Mutex                       // serialises changes, and guards the fields below
	removed    map[location]context.CancelFunc  // each cancels a call of [Hooks.Removed]
	activities map[string]*passthrough.Activity // by ID or name: see [memberSet.assignActivities]
	drained    []string                         // the upstreams that operators have drained
	closed     bool
}

func (r *memberSet) all() map[string]*member {
	if members := r.byID.Load(); members != nil {
		return *members
	}
	return nil
}

// withByName returns the members and byName, by ID.
func (r *memberSet) withByName() map[string]*member {
	all := r.all()
	m := r.byName.Load()
	if m != nil && all[m.name] == nil {
		all = maps.Clone(all)
		all[m.name] = m
	}
	return all
}

// update calls refresh, and then reports the change to the hooks.
func (r *memberSet) update() error {
	if err := r.refresh(); err != nil {
		return err
	}
	r.cluster.hooks.Changed()
	return nil
}

// refresh rebuilds the upstreams from the kubeconfig, the configuration and the last discovery. Unchanged
// upstreams keep their connections. Removed upstreams may finish their requests. After an error, nothing
// has changed.
func (r *memberSet) refresh() error {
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
	members := make(map[string]*member, len(order))
	targets := make([]health.Target, 0, len(order))
	for _, id := range order {
		m := wanted[id]
		target := m.target()
		target.Server, _ = route.Split(id)
		target.Initial = health.Suspect
		if m.source == admin.SourceDiscovered || m.relayed() || m.address != "" {
			target.Initial = health.Down
		}
		members[id] = m
		targets = append(targets, target)
	}
	var byName *member
	identity := c.identity.Load()
	addresses := make(map[*verify.Record]verify.Address)
	for id, m := range wanted {
		addresses[m.record] = m.describe(members[id] != nil)
		r.cancelRemoval(m.location())
		if m.byName() {
			byName = m
		}
	}
	identity.SetAddresses(addresses, time.Now())
	r.byID.Store(&members)
	r.byName.Store(byName)
	r.keepActivities(wanted)
	c.group.Set(targets)
	r.fillPool(order)
	for id, m := range old {
		if m.identity != identity { // the kubeconfig has changed
			m.identity.SetAddresses(nil, time.Now())
		}
		if next := wanted[id]; next == nil || next.upstream != m.upstream {
			c.tests.EndPauses(c.testServer(m))
			m.upstream.Close()
			c.prober.closeConnections(id)
		} else if next.retained != m.retained {
			c.group.ProbeNow(id)
		}
	}
	return nil
}

// plan returns the members that the cluster would have under a configuration, without putting them in use.
// wanted includes the member for r.byName, even if order does not. r.mu is held.
func (r *memberSet) plan(with *config.Cluster) (wanted map[string]*member, order []string, err error) {
	c := r.cluster
	endpoint := c.kubeconfig.Endpoint()
	var discovered discovery.ServerList
	discovers := with.Discovery.Mode == config.DiscoverEndpoints
	if discovers && !c.hosts.serverIsHost.Load() {
		discovered = c.discovery.Found()
	}
	if wanted, order, err = membersOf(endpoint, with.Servers, c.names.Addresses(), discovered); err != nil {
		return nil, nil, err
	}
	if discovers {
		advertised, removed := c.hosts.members(endpoint)
		order = dropHosts(wanted, addHosts(wanted, order, endpoint, advertised), removed)
	}
	order = addRelayed(wanted, order, c.router.currentRoutes())
	addByName(wanted, endpoint)
	identity := c.identityOf(endpoint)
	old := r.withByName()
	r.assignActivities(wanted)
	for id, m := range wanted {
		// A verification survives a new client certificate, but not a new URL or route.
		m.identity = identity
		m.record = identity.Record(fmt.Sprintln(id, m.url, m.through))
		m.probing = new(atomic.Int32)
		m.tests = new(testread.State)
		if before := old[id]; before != nil {
			m.tests = before.tests
		}
		if before := old[id]; before != nil && before.record == m.record {
			m.probing = before.probing // a probe of before may still open a connection that m's probes reuse
			if before.sameTLS(m) {
				m.tls = before.tls
				m.memberState = before.memberState
				continue
			}
		}
		m.memberState = &memberState{initial: !c.everReady.Load()}
		m.worked.Store(m.retained)
		if before := old[id]; before != nil && before.record == m.record {
			m.worked.Store(m.retained || before.worked.Load())
			m.refusesCredential.Store(before.refusesCredential.Load())
		}
		if err = m.open(c, id, endpoint); err != nil {
			return nil, nil, err
		}
	}
	return wanted, order, nil
}

// addByName adds the kubeconfig's server by its name, if only the name's addresses are members.
func addByName(members map[string]*member, e *auth.Endpoint) {
	name := upstream.HostPort(e.URL)
	fromKubeconfig := func(m *member) bool { return m.source == admin.SourceKubeconfig }
	if members[name] == nil && slices.ContainsFunc(slices.Collect(maps.Values(members)), fromKubeconfig) {
		members[name] = newMember(e, e.URL, admin.SourceKubeconfig, e.URL.Hostname(), discovery.Address{ID: name})
	}
}

// fillPool gives the balancer the members with their states. Until its first probe, a member ranks
// below the server that kubectl would use. r.mu is held.
func (r *memberSet) fillPool(order []string) {
	c := r.cluster
	c.series.set(c, order)
	members := make([]balancer.Member[*upstream.Upstream], 0, len(order))
	// Prefer the primary for a single user, whose other addresses may be farther away or need a VPN. A user
	// opts out by naming the primary among them. Hosts are always load-balanced.
	balanced := func(id string) bool {
		m := r.all()[id]
		optedOut := m.primary() && m.namedAgain
		configuredHost := m.configured() && c.hosts.serverIsHost.Load()
		return optedOut || m.advertised || configuredHost
	}
	preferPrimary := c.personal && !slices.ContainsFunc(order, balanced)
	for _, s := range c.group.Snapshot() {
		m := r.all()[s.ID]
		rank := m.class(s.State, s.Cause)
		if rank == balancer.Suspect && !m.probed.Load() && !m.byName() {
			m.assumed = true
			rank = balancer.Degraded
		}
		members = append(members, balancer.Member[*upstream.Upstream]{
			ID: s.ID, Value: m.upstream, Class: rank, Preferred: preferPrimary && m.primary(),
		})
		m.record.SetDown(s.State == health.Down)
	}
	c.pool.Set(members)
	r.syncDrained()
}

// close closes the connections. Requests in flight may finish.
func (r *memberSet) close() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.closed = true
	for id, m := range r.withByName() {
		m.upstream.Close()
		r.cluster.prober.closeConnections(id)
	}
	r.cluster.pool.Set(nil) // ends the breakers' timers
}
