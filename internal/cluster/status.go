package cluster

import (
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/balancer"
	"github.com/kuberelay/kuberelay/health"
	"github.com/kuberelay/kuberelay/internal/cause"
	"github.com/kuberelay/kuberelay/internal/hosts"
	"github.com/kuberelay/kuberelay/internal/kube/endpoints"
)

// Status begins to gather the cluster's status, and returns a func that waits for it. If gathering
// takes too long, that func returns the previous status, and current is false.
func (c *Cluster) Status() (wait func() (s admin.ClusterStatus, current bool)) {
	return c.status.Start()
}

func (c *Cluster) readStatus() admin.ClusterStatus {
	s := admin.ClusterStatus{
		Name: c.name, Policy: string(c.pool.Config().Policy), Ready: c.pool.Eligible() > 0,
		APIVersion: c.pool.Version().String(), ViaHosts: c.viaHosts(),
	}
	failover, complete := c.failoverFacts(c.asInStatus)
	if v := failover.Verdict(); complete && v.Line != "" {
		s.Failover = v.Line
		s.HasFailover = &v.Available
		s.FailoverLost = new(v.FailoverLost())
	}
	if !s.Ready {
		s.Reason = c.noneUsable(c.group.Snapshot()).Error()
	}
	for _, m := range c.pool.Status() {
		st, known := c.group.Status(m.ID)
		if !known { // it is being removed
			continue
		}
		st = c.reported(st)
		metrics := c.metrics.Upstream(c.name, m.ID)
		u := admin.UpstreamStatus{
			ID: m.ID, URL: st.URL, State: st.State.String(), Since: st.Since,
			Reason: st.Reason, Cause: string(st.Diagnosis), Breaker: m.Breaker.String(), Failing: c.failing(m.ID),
			InFlight: m.InFlight, Streams: m.Streams, Weight: math.Round(m.Weight*100) / 100,
			LastProbe: st.LastProbe, LastError: st.LastError, LastErrorAt: st.LastErrorAt,
			Latency: metrics.Latency(), Clients: m.Clients, Requests: metrics.Requests(),
			HostLatency: milliseconds(m.Latency),
		}
		if m.Breaker != balancer.BreakerClosed {
			u.BreakerCause = c.pool.BreakerCause(m.ID)
		}
		c.addMemberStatus(&u)
		addLayout(&u, failover)
		s.Upstreams = append(s.Upstreams, u)
	}
	return s
}

// addLayout fills in what the cluster's list of API servers shows about an upstream.
func addLayout(u *admin.UpstreamStatus, f endpoints.Failover) {
	for _, a := range f.Addresses {
		if a.ID != u.ID {
			continue
		}
		u.Alias = f.IsAlias(a)
		if a.Discovered && f.ArePrivate() {
			u.Cause = string(cause.Private)
			u.Reason = cause.Private.Text() + ": " + u.Reason
		}
	}
}

// addMemberStatus fills in the status fields that come from the member.
func (c *Cluster) addMemberStatus(u *admin.UpstreamStatus) {
	c.members.mu.Lock()
	defer c.members.mu.Unlock()
	m := c.members.all()[u.ID]
	if m == nil {
		return
	}
	u.Source = m.source
	u.Draining = m.in(c.members.drained)
	u.Unlisted = m.unlisted || m.retained
	u.Through = m.through.Name
	u.Version = m.version.Release
	u.APIVersion = apiVersion(m.version).String()
	if m.address != "" {
		u.Name = m.name
	}
}

// Ready returns nil if an API server can be used, and otherwise why none can.
func (c *Cluster) Ready() error {
	if c.pool.Eligible() > 0 {
		return nil
	}
	return fmt.Errorf("cluster %s: %w", c.name, c.noneUsable(c.group.Snapshot()))
}

// noneUsable returns the error for a cluster that has no usable upstream.
func (c *Cluster) noneUsable(servers []health.Status) error {
	if len(servers) == 0 {
		return fmt.Errorf("no %s is usable", c.upstreamNoun())
	}
	return fmt.Errorf("no %s is usable; %s", c.upstreamNoun(), reasons(servers))
}

// remedy returns the remedy for a cause at one of the cluster's upstreams.
func (c *Cluster) remedy(why cause.Cause) string {
	return why.Remedy(cause.Reader{Operator: !c.personal, ViaHosts: c.viaHosts()})
}

// remedyForLog is like remedy, but for the moment of a transition, when the other servers may not have been probed
// with a refused credential yet.
func (c *Cluster) remedyForLog(why cause.Cause) string {
	mayAccept := func(s health.Status) bool { return s.Diagnosis == cause.None || s.Diagnosis == cause.Unprobed }
	if why == cause.Unauthorized && !c.viaHosts() && slices.ContainsFunc(c.activeServers(), mayAccept) {
		return cause.UntilOthersAreProbed
	}
	return c.remedy(why)
}

func causesOf(servers []health.Status) (causes []cause.Cause) {
	for _, s := range servers {
		causes = append(causes, s.Diagnosis)
	}
	return causes
}

// outageRemedy returns a suffix for an error that lists unusable servers. It is empty under kuberelay serve, whose
// clients cannot act on it.
func (c *Cluster) outageRemedy(servers []health.Status) string {
	why := cause.Main(causesOf(servers))
	if !c.personal || why.Serves() || why == cause.Unprobed {
		return ""
	}
	return "; " + c.remedy(why)
}

// onlyKnownServerHint returns a sentence if kuberelay has never reached the cluster, and knows no other server.
// Otherwise it returns "".
func (c *Cluster) onlyKnownServerHint() string {
	if len(c.members.all()) > 1 || c.everReady.Load() || !c.discovery.Enabled() || c.viaHosts() {
		return ""
	}
	return cause.OnlyKnownServer.Text() + "; " + c.remedy(cause.OnlyKnownServer)
}

// upstreamNoun returns what messages call an upstream of the cluster.
func (c *Cluster) upstreamNoun() string { return hosts.UpstreamNoun(c.viaHosts()) }

// viaHosts reports whether messages call the upstreams kuberelay hosts. Requests and probes depend only on HasHosts.
func (c *Cluster) viaHosts() bool { return c.hosts.serverIsListed.Load() || c.HasHosts() }

// HasHosts reports whether the kubeconfig leads to kuberelay hosts. A list of hosts shows that even while all
// of them are down.
func (c *Cluster) HasHosts() bool {
	for id, m := range c.members.all() {
		if m.advertised {
			return true
		}
		if m.primary() && c.hosts.upstreams.Is(id) {
			return true
		}
	}
	return false
}

// reasons lists the upstreams' states, with the reason for each. Upstreams that have both in common are
// listed together.
func reasons(servers []health.Status) string {
	var states []string
	ids := make(map[string][]string)
	for _, s := range servers {
		state := s.State.String()
		if s.Reason != "" {
			state += " (" + s.Reason + ")"
		}
		if ids[state] == nil {
			states = append(states, state)
		}
		ids[state] = append(ids[state], s.ID)
	}
	var sentences []string
	for _, state := range states {
		verb := "is"
		if len(ids[state]) > 1 {
			verb = "are"
		}
		sentences = append(sentences, fmt.Sprintf("%s %s %s", strings.Join(ids[state], ", "), verb, state))
	}
	return strings.Join(sentences, "; ")
}

// IDs returns the upstreams' IDs (host:port), in the pool's order.
func (c *Cluster) IDs() []string {
	var ids []string
	for _, m := range c.pool.Status() {
		ids = append(ids, m.ID)
	}
	return ids
}
