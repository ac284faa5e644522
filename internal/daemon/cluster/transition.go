package cluster

import (
	"context"
	"slices"
	"time"

	"go.uber.org/zap"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/balancer"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/health"
)

// class returns the balancer's class for a health state. A server that refuses the probe's
// credential remains a last resort, because it still serves clients that send their own credential,
// and its response tells other clients what is wrong.
func class(s health.State, cause health.ResultKind) balancer.Class {
	switch s {
	case health.Ready:
		return balancer.Ready
	case health.Suspect:
		return balancer.Suspect
	case health.Degraded:
		return balancer.Degraded
	case health.Misconfigured:
		if cause == health.Credential {
			return balancer.Degraded
		}
		return balancer.Misconfigured
	case health.Down:
	}
	return balancer.Down
}

// onTransition applies a server's new state to the balancer, the connections and
// the requests in flight, and reports it.
func (c *Cluster) onTransition(t health.Transition) {
	c.roster.mu.Lock() // otherwise refresh could overwrite the class with that of the previous state
	c.pool.SetClass(t.ID, class(t.To, t.Cause))
	c.metrics.Upstream(c.name, t.ID).State(t.To.String())
	m := c.roster.all()[t.ID]
	first := m != nil && !m.announced
	alone := m != nil && len(c.roster.all()) == 1
	if m != nil {
		m.announced, m.assumed = true, false
		m.record.SetDown(t.To == health.Down)
	}
	c.roster.mu.Unlock()
	c.router.early.send()
	if t.To == health.Ready {
		c.everReady.Store(true)
	} else {
		c.names.early.send()
	}
	logTransition(c.log, t, first, m != nil && m.source == admin.SourceDiscovered)
	if m == nil {
		return
	}
	if t.To == health.Down {
		m.record.Invalidate(time.Now())
	}
	if first && m.own() && t.To == health.Ready {
		c.pool.ReturnToPreferred() // a remembered address may have answered a moment earlier
	}
	if alone && t.To == health.Down && !c.everReady.Load() &&
		c.config.Load().Discovery.Mode == config.DiscoverEndpoints && verifies(c.kubeconfig.Endpoint()) {
		c.log.Warn("no other API server is known, and the cluster's others are discovered through this one: name another one with --servers, or servers in the configuration",
			zap.String("upstream", t.ID))
	}
	c.hooks.Observed(m.key)
	text := t.To.String() + ", was " + t.From.String() + ": " + t.Reason
	if first { // the previous state was only assumed
		text = t.To.String() + ": " + t.Reason
	}
	c.hooks.Event(admin.Event{Kind: admin.EventState, Cluster: c.name, Upstream: t.ID, Text: text})
	c.endRequests(m, t)
}

// endRequests closes the connections that are of no use after a transition. Requests in flight
// end only if the server belongs to another cluster, or in onReplaced.
func (c *Cluster) endRequests(m *member, t health.Transition) {
	switch {
	case t.To == health.Misconfigured && t.Cause == health.Credential:
	case t.To == health.Misconfigured && t.Cause == health.Certificate:
		// The open connections were verified when they were made, and kubectl proxy keeps them.
		m.upstream.CloseIdle()
	case t.To == health.Misconfigured:
		c.closeForeign(m)
		c.cut(m)
	case t.To == health.Down, t.To == health.Degraded && t.Cause != health.Timeout:
		// If only the probes fail, or only new connections, the open ones are the last way there.
		if t.Cause == health.ShuttingDown || c.group.Evidence(t.ID).Alternative {
			m.upstream.CloseIdle()
		}
		if t.To == health.Down {
			m.upstream.Dismiss()
		}
	}
}

// closeForeign closes the connections to an address that does not lead to the cluster.
func (c *Cluster) closeForeign(m *member) {
	if named := c.roster.withByName()[m.name]; named != nil && m.address != "" && !m.relayed() {
		named.upstream.CloseAt(m.address) // no probe watches over the connections that were made by name
	}
	m.upstream.CloseConnections()
}

// onReplaced ends the requests at a DOWN server, now that another server answers. Until then they
// have nowhere to go, and wait as long as package silence allows.
func (c *Cluster) onReplaced(id string) {
	if m := c.member(id); m != nil {
		c.cut(m)
	}
}

// onSilence sends the watches of a silent server, and the requests that wait for it, to other
// servers, where that is safe.
func (c *Cluster) onSilence(id string) {
	if m := c.member(id); m != nil {
		m.upstream.CloseIdle()
	}
	if c.pool.OnlyOlderBeside(id) {
		return // a delay does less harm than a wrong 404 from an older version
	}
	c.logSilence("sending the requests that wait for it to others", id, "requests", c.hooks.Abandon(id))
	takesWatches := func(m balancer.MemberStatus) bool {
		return m.ID != id && c.group.State(m.ID) == health.Ready && !m.Draining && !c.pool.Paused(m.ID)
	}
	if slices.ContainsFunc(c.pool.Status(), takesWatches) {
		c.tasks.run(func(ctx context.Context) {
			c.logSilence("moving its watches to others", id, "watches", c.hooks.MoveWatches(ctx, id))
		})
	}
}

// logSilence says that n requests of a kind have left a silent server, unless it has just said so.
func (c *Cluster) logSilence(action, id, kind string, n int) {
	if n == 0 {
		return
	}
	if _, due := c.silences.Due(id+kind, time.Now()); due {
		c.log.Info("API server has stopped answering; "+action, zap.String("upstream", id), zap.Int(kind, n))
	}
}

// cut ends all requests at a server. Streams end at a pace that the other servers can absorb.
func (c *Cluster) cut(m *member) {
	m.upstream.CloseIdle()
	m.upstream.Dismiss()
	c.tasks.run(func(ctx context.Context) { c.hooks.Cut(ctx, m.upstream.ID) })
}

// logTransition writes one line. The first line about a server omits the
// previous state, which was only assumed.
func logTransition(log *zap.Logger, t health.Transition, first, discovered bool) {
	level := zap.InfoLevel
	switch t.To {
	case health.Down, health.Misconfigured:
		level = zap.WarnLevel
	case health.Ready, health.Suspect, health.Degraded:
	}
	if discovered && t.From == health.Down && t.To != health.Ready && t.To != health.Misconfigured {
		level = zap.DebugLevel // a discovered address that never worked
	}
	if line := log.Check(level, "API server is "+t.To.String()); line != nil {
		fields := []zap.Field{zap.String("upstream", t.ID), zap.String("was", t.From.String()), zap.String("reason", t.Reason)}
		if first {
			fields = []zap.Field{fields[0], fields[2]}
		}
		line.Write(fields...)
	}
}

// onProbe lets the active probe, and nothing else, test a half-open breaker.
func (c *Cluster) onProbe(id string, r health.Result) {
	m := c.member(id)
	if m == nil || r.Kind == health.Local { // a fault of this host says nothing about the server
		return
	}
	c.probed(id)
	c.recordForFailover(m, r)
	if r.Code != 0 {
		c.outage.end()
		c.names.reached.responded.store(time.Now())
	} else if r.Unconnected {
		c.outage.begin()
	}
	c.pool.HalfOpenResult(id, r.Kind == health.Pass)
	if r.Kind == health.Pass || r.Kind == health.NotReady || r.Kind == health.Credential {
		m.answered.Store(true)
		if r.Kind != health.Credential && !c.usage.gate.Resting() && c.group.Evidence(id).SlowToConnect() {
			m.upstream.Own().Keep() // a client that moves here must not wait for a connection
		}
	}
	if r.Kind != health.Pass && r.Kind != health.Timeout {
		m.restarts.Add(1)
	}
	if m.upstream.Silence.NoteProbe(r.Kind == health.Timeout, r.Code != 0) {
		m.upstream.CloseUnpinged()
	}
}

// logTrouble logs a failure that all servers have in common. An empty text means that the failure
// is over.
func logTrouble(log *zap.Logger, trouble string) {
	switch trouble {
	case "":
		log.Info("API servers no longer share a failure")
	case health.AllSlow:
		log.Warn("all API servers are slow; still sending traffic", zap.String("trouble", trouble))
	default:
		log.Warn("all API servers report the same failure; still sending traffic", zap.String("trouble", trouble))
	}
}

func (c *Cluster) onBreaker(id string, from, to balancer.BreakerState) {
	c.metrics.Upstream(c.name, id).Breaker(to.String())
	c.log.Info("circuit breaker is "+to.String(), zap.String("upstream", id), zap.String("was", from.String()))
	c.hooks.Event(admin.Event{Kind: admin.EventBreaker, Cluster: c.name, Upstream: id, Text: "the breaker is " + to.String() + ", was " + from.String()})
	if m := c.member(id); m != nil {
		c.hooks.Observed(m.key)
	}
}
