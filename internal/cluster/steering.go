package cluster

import (
	"fmt"
	"time"

	"go.uber.org/zap"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/internal/kube/endpoints"
	"github.com/kuberelay/kuberelay/proxy/steering"
)

// Package forward compares the responses of READY servers. This file tells it which servers there are to
// compare, and reports the results to the operator.

// startupWait is for how long after the start a failed request may wait for a second server. Each kuberelay
// run is a new process, whose command does not wait until all servers are verified.
const startupWait = 2 * time.Second

// SameServer implements [forward.Upstreams]. Routes through peers may lead to one server. So
// do all addresses of a cluster that lists a single server, unless the user has named another.
func (c *Cluster) SameServer(a, b string) bool {
	m := c.member(a)
	n := c.member(b)
	if m == nil || n == nil {
		return false
	}
	if m.key == n.key {
		return true
	}
	listsOne := c.discovery.Enabled() && len(c.discovery.Found().All()) == 1
	return listsOne && !m.configured() && !n.configured()
}

// Starting implements [forward.Probes].
func (c *Cluster) Starting(except string) (until time.Time, changed <-chan struct{}) {
	if started := c.started.Load(); started != nil {
		until = started.Add(startupWait)
	}
	if time.Now().After(until) {
		return time.Time{}, nil
	}
	changed = c.progress.next()
	if c.usesDiscovery() && c.discovery.Result() == endpoints.Pending {
		return until, changed
	}
	c.members.mu.Lock()
	defer c.members.mu.Unlock()
	for id, m := range c.members.all() {
		if !m.announced && !m.retained && (m.probes.Load() == 0 || m.worksNow()) && !c.SameServer(id, except) {
			return until, changed
		}
	}
	return time.Time{}, nil
}

// Moved implements [forward.Recorder]. One move does not show that the server is at fault.
func (c *Cluster) Moved(m steering.Move) {
	c.metrics.Upstream(c.name, m.From).ClientMoved()
	log := c.log
	if m.Client != "" {
		log = log.With(zap.String("client", m.Client))
	}
	log.Info("client moves to another "+c.upstreamNoun()+" after an error", zap.String("upstream", m.From),
		zap.String("to", m.To), zap.String("kind", m.Kind), zap.Int("code", m.Code), zap.String("error", m.Message))
	c.hooks.Event(admin.Event{
		Kind: "move", Cluster: c.name, Upstream: m.From, Client: m.Client,
		Text: fmt.Sprintf("client moved to %s after %d for %s", m.To, m.Code, m.Kind),
	})
	c.reportFailing(m.From)
}

// repaired lets clients return to a server, and ends its mark. Under the sticky policy, no client comes back to
// notice a repair, so a restart, an undrain, or a passed test after a failed one stands for it.
func (c *Cluster) repaired(id string) {
	c.pool.StopAvoiding(id)
	c.route.Steering.Repaired(id)
}

// failing returns an upstream's mark for the status, or nil.
func (c *Cluster) failing(id string) *admin.FailingStatus {
	if f, ok := c.route.Steering.FailingAt(id); ok {
		return &admin.FailingStatus{Kind: f.Kind.String(), Code: f.Code, Until: f.Until.UTC()}
	}
	return nil
}

// reportFailing logs an upstream's new mark. It is also called after each probe, because a mark ends
// without an event.
//
// A mark ends early if the server has served the request, or another has failed it too. The server is then no
// longer avoided, so that no fault is avoided for hours without an alert.
func (c *Cluster) reportFailing(id string) {
	f, failing := c.route.Steering.FailingAt(id)
	m := c.member(id)
	if m == nil {
		return
	}
	markedUntil := m.markedUntil.Swap(new(f.Until))
	wasFailing := markedUntil != nil && time.Now().Before(*markedUntil)
	if wasFailing && !failing {
		c.pool.StopAvoiding(id)
	}
	if failing && !wasFailing {
		c.log.Warn(c.upstreamNoun()+" fails requests that another one serves", zap.String("upstream", id),
			zap.String("kind", f.Kind.String()), zap.Int("code", f.Code), zap.String("error", f.Message))
	}
}
