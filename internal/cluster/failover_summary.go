package cluster

import (
	"sync/atomic"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/balancer"
	"github.com/kuberelay/kuberelay/health"
	"github.com/kuberelay/kuberelay/internal/cause"
	"github.com/kuberelay/kuberelay/internal/kube/endpoints"
	"github.com/kuberelay/kuberelay/internal/relay/route"
)

// failoverLog decides when to log the failover summary, a line that says whether the cluster has failover.
// The summary describes the cluster's topology, so it is not repeated when a server fails or recovers.
type failoverLog struct {
	due    atomic.Bool // discovery has a new result, or a server serves for the first time
	logged atomic.Pointer[string]
}

// logFailover logs the failover summary if it is due, and differs from the last one.
func (c *Cluster) logFailover() {
	if !c.failover.due.Load() {
		return
	}
	v := c.failoverVerdict(func(*member, *endpoints.Address) {})
	line := v.Line
	if line == "" {
		return
	}
	c.failover.due.Store(false)
	if last := c.failover.logged.Swap(&line); last == nil || *last != line {
		log := c.log.Info
		if v.Warning != "" {
			log = c.log.Warn
		}
		log(line)
	}
	if v.Available {
		c.explainSticky()
	}
}

// failoverHint returns a suffix for the message of a 503, which says why there was no other server to try.
// It is empty if the user has disabled discovery, or if the upstreams are hosts.
func (c *Cluster) failoverHint() string {
	v := c.failoverVerdict(func(m *member, a *endpoints.Address) {
		if m.worked.Load() { // the hint is about the time before the outage
			a.Cause = cause.None
			a.Avoided = false
		}
	})
	result := c.discovery.Result()
	if v.Available || v.Line == "" || result == endpoints.Disabled || result == endpoints.Hosts {
		return ""
	}
	return "; " + v.Hint
}

// failoverVerdict returns the zero value until discovery and the first probes have finished.
func (c *Cluster) failoverVerdict(adjust func(*member, *endpoints.Address)) endpoints.Verdict {
	f, complete := c.failoverFacts(adjust)
	if !complete {
		return endpoints.Verdict{}
	}
	return f.Verdict()
}

// failoverFacts describes each member by its latest probe, and then calls adjust.
func (c *Cluster) failoverFacts(adjust func(*member, *endpoints.Address)) (f endpoints.Failover, complete bool) {
	lookup := c.discovery.Summary()
	lookup.ViaHosts = c.viaHosts()
	if lookup.Result == endpoints.Pending && c.identity.Load().CredentialFails() {
		lookup.Result = endpoints.Failed
	}
	complete = lookup.Result != endpoints.Pending
	advertised, _ := c.hosts.members(c.kubeconfig.Endpoint())
	var direct, relayed []endpoints.Address
	for id, m := range c.members.all() {
		server, _ := route.Split(id)
		// Skip a DNS name whose addresses are members themselves, so that no server counts twice.
		if m.leaving || c.names.Addresses()[server] != nil {
			continue
		}
		if !m.worked.Load() && m.probes.Load() < 2 { // a first probe may just have been slow
			complete = false
		}
		a := endpoints.Address{
			ID: server, Discovered: m.source == admin.SourceDiscovered, Cause: m.latestCause(),
			Avoided: m.onStandby(), Responded: m.worked.Load() || m.responded.Load(), Proxied: m.proxy != nil,
		}
		adjust(m, &a)
		if m.isAmong(advertised) || len(advertised) > 0 && m.source == admin.SourceFlag {
			lookup.Advertised = append(lookup.Advertised, server)
		}
		if m.relayed() {
			relayed = append(relayed, a)
		} else {
			direct = append(direct, a)
		}
	}
	return endpoints.Gather(lookup, append(direct, relayed...), c.personal), complete
}

// asInStatus adjusts an address to the state and the breaker that the status shows beside the failover summary.
func (c *Cluster) asInStatus(m *member, a *endpoints.Address) {
	s, _ := c.group.Status(m.upstream.ID)
	a.Cause = s.Diagnosis
	a.Avoided = a.Avoided || !isUsable(s) || c.breaker(m) != balancer.BreakerClosed
}

// recordForFailover records a probe's result for the failover summary.
func (c *Cluster) recordForFailover(m *member, r health.Result) {
	m.lastProbe.Store(&r)
	if m.worksNow() {
		m.worked.Store(true)
	}
	if m.latestCause().Serves() && !m.served.Swap(true) {
		c.failover.due.Store(true)
	}
	m.probes.Add(1)
	c.logFailover()
}

// latestProbe returns the result of the latest conclusive probe, or the zero Result.
func (m *member) latestProbe() health.Result {
	if r := m.lastProbe.Load(); r != nil {
		return *r
	}
	return health.Result{}
}

// worksNow reports whether the latest probe has passed, or found the server running but not ready.
func (m *member) worksNow() bool {
	kind := m.latestProbe().Kind
	if kind == health.NotReady {
		return !m.onStandby()
	}
	return kind == health.Pass
}

// latestCause returns the cause of the latest conclusive probe.
func (m *member) latestCause() cause.Cause {
	r := m.latestProbe()
	if r.Kind == health.Unprobed {
		return cause.Unprobed
	}
	return r.Diagnosis
}
