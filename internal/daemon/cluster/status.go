package cluster

import (
	"fmt"
	"math"
	"strings"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/balancer"
	"github.com/kuberelay/kuberelay/health"
	"github.com/kuberelay/kuberelay/internal/hosts"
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
	s.Failover, _ = c.describeFailover(c.countsAsFailover)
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
		s.Upstreams = append(s.Upstreams, u)
	}
	return s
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
	return fmt.Errorf("no %s is usable%s", c.upstreamNoun(), reasons(servers))
}

// upstreamNoun returns what messages call an upstream of the cluster.
func (c *Cluster) upstreamNoun() string { return hosts.UpstreamNoun(c.viaHosts()) }

// viaHosts reports whether the kubeconfig leads to kuberelay hosts. A list of hosts shows that even while all
// of them are down.
func (c *Cluster) viaHosts() bool {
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
	var b strings.Builder
	for _, state := range states {
		verb := "is"
		if len(ids[state]) > 1 {
			verb = "are"
		}
		fmt.Fprintf(&b, "; %s %s %s", strings.Join(ids[state], ", "), verb, state)
	}
	return b.String()
}

// IDs returns the upstreams' IDs (host:port), in the pool's order.
func (c *Cluster) IDs() []string {
	var ids []string
	for _, m := range c.pool.Status() {
		ids = append(ids, m.ID)
	}
	return ids
}
