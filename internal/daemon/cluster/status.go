package cluster

import (
	"fmt"
	"math"
	"slices"
	"strings"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/balancer"
	"github.com/kuberelay/kuberelay/health"
)

// Status begins to gather the cluster's status, and returns a func that waits for it. If gathering
// takes too long, that func returns the previous status, and current is false.
func (c *Cluster) Status() (wait func() (s admin.ClusterStatus, current bool)) {
	return c.status.Start()
}

func (c *Cluster) readStatus() admin.ClusterStatus {
	s := admin.ClusterStatus{Name: c.name, Policy: string(c.pool.Config().Policy), Ready: c.pool.Eligible() > 0, APIVersion: c.pool.Version().String()}
	if !s.Ready {
		s.Reason = "no API server is usable" + reasons(c.group.Snapshot())
	}
	for _, m := range c.pool.Status() {
		st, _ := c.group.Status(m.ID)
		u := admin.UpstreamStatus{
			ID: m.ID, URL: st.URL, State: st.State.String(), Since: st.Since,
			Reason: st.Reason, Breaker: m.Breaker.String(),
			InFlight: m.InFlight, Streams: m.Streams, Weight: math.Round(m.Weight*100) / 100,
			LastProbe: st.LastProbe, LastError: st.LastError,
			Latency: c.metrics.Upstream(c.name, m.ID).Latency(),
		}
		c.addKnown(&u)
		s.Upstreams = append(s.Upstreams, u)
	}
	return s
}

// addKnown completes an upstream's status with what neither health nor the balancer knows.
func (c *Cluster) addKnown(u *admin.UpstreamStatus) {
	c.roster.mu.Lock()
	defer c.roster.mu.Unlock()
	m := c.roster.all()[u.ID]
	if m == nil {
		return
	}
	u.Source, u.Draining, u.Unlisted = m.source, m.in(c.roster.drained), m.unlisted
	u.Through = m.through.Name
	u.Version, u.APIVersion = m.version.Release, apiVersion(m.version).String()
	if m.address != "" {
		u.Name = m.name
	}
}

// Ready returns nil if an API server can be used, and otherwise why none can.
func (c *Cluster) Ready() error {
	if c.pool.Eligible() > 0 {
		return nil
	}
	return fmt.Errorf("cluster %s: no API server is usable%s", c.name, reasons(c.group.Snapshot()))
}

// reasons lists each upstream's state, with the reason for that state.
func reasons(servers []health.Status) string {
	var b strings.Builder
	for _, s := range servers {
		fmt.Fprintf(&b, "; %s is %s", s.ID, s.State)
		if s.Reason != "" {
			fmt.Fprintf(&b, " (%s)", s.Reason)
		}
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

// busy reports whether an upstream has requests.
func (c *Cluster) busy(id string) bool {
	return slices.ContainsFunc(c.pool.Status(), func(m balancer.MemberStatus) bool { return m.ID == id && m.InFlight+m.Streams > 0 })
}

// ProbeNow probes an upstream without waiting for its next turn. An empty id probes all upstreams.
func (c *Cluster) ProbeNow(id string) { c.group.ProbeNow(id) }

// Probed reports whether an upstream was ever probed. Before that, its state is
// only assumed.
func (c *Cluster) Probed(id string) bool {
	return slices.ContainsFunc(c.group.Snapshot(), func(s health.Status) bool { return s.ID == id && !s.LastProbe.IsZero() })
}
