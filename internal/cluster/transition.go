package cluster

import (
	"context"
	"strings"
	"time"

	"go.uber.org/zap"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/balancer"
	"github.com/kuberelay/kuberelay/health"
	"github.com/kuberelay/kuberelay/internal/cause"
	"github.com/kuberelay/kuberelay/internal/run/wake"
)

// class returns the balancer's class for a health state. A server that refuses the probe's
// credential remains a last resort, because it still serves clients that send their own credential,
// and its response tells other clients what is wrong.
func class(s health.State, kind health.ResultKind) balancer.Class {
	switch s {
	case health.Ready:
		return balancer.Ready
	case health.Suspect:
		return balancer.Suspect
	case health.Degraded:
		return balancer.Degraded
	case health.Misconfigured:
		if kind == health.Credential {
			return balancer.Degraded
		}
		return balancer.Misconfigured
	case health.Down:
	}
	return balancer.Down
}

// isUsable reports whether the balancer may choose a server with the given health.
func isUsable(s health.Status) bool { return class(s.State, s.Cause) < balancer.Down }

// onTransition applies a server's new state to the balancer, the connections and
// the requests in flight, and reports it.
func (c *Cluster) onTransition(t health.Transition) {
	c.members.mu.Lock() // otherwise refresh could overwrite the class with that of the previous state
	c.pool.SetClass(t.ID, c.member(t.ID).class(t.To, t.Cause))
	m := c.members.all()[t.ID]
	first := m != nil && !m.announced
	if m != nil {
		m.announced = true
		m.assumed = false
		m.record.SetDown(t.To == health.Down)
	}
	c.members.mu.Unlock()
	c.route.StateChanged(t.ID)
	c.progress.send()
	c.router.wake.Send()
	if t.To == health.Ready {
		c.everReady.Store(true)
	} else {
		c.names.Wake()
	}
	if m == nil {
		c.logTransition(t, false, nil)
		return
	}
	if t.To == health.Down {
		m.record.Invalidate(time.Now())
	} else if t.From == health.Down { // it starts afresh, as its breaker does
		c.tests.Reset(c.testServer(m))
		c.repaired(t.ID)
	}
	if t.To == health.Ready {
		c.adoptPassthrough(m)
	}
	if !m.retained || t.To != health.Ready {
		c.probeRetained()
	}
	if first && m.primary() && t.To == health.Ready {
		c.pool.ReturnToPreferred() // a cached address may have become READY a moment earlier
	}
	reported := t
	reported.From = m.reportedState(t.From)
	reported.To = m.reportedState(t.To)
	if reported == t || reported.From != reported.To {
		c.reportTransition(m, reported, first)
	} else {
		c.hooks.Observed(m.key) // only the reason has changed
	}
	if hint := c.onlyKnownServerHint(); hint != "" && t.To == health.Down {
		c.log.Warn(hint, zap.String("upstream", t.ID))
	}
	c.closeUnusable(m, t)
}

// reportTransition tells operators and peers of a server's new state.
func (c *Cluster) reportTransition(m *member, t health.Transition, first bool) {
	c.logTransition(t, first, m)
	c.hooks.Observed(m.key)
	text := t.To.String() + ", was " + t.From.String() + ": " + t.Reason
	if first { // the previous state was only assumed
		text = t.To.String() + ": " + t.Reason
	}
	c.hooks.Event(admin.Event{Kind: admin.EventState, Cluster: c.name, Upstream: t.ID, Text: text})
}

// closeUnusable closes the connections that a transition has made useless. It aborts requests in flight
// only if the server belongs to another cluster. For a DOWN server, onReplaced does that.
func (c *Cluster) closeUnusable(m *member, t health.Transition) {
	switch {
	case t.To == health.Misconfigured && t.Cause == health.Credential:
		// Only the credential is refused, so the connections are still usable.
	case t.To == health.Misconfigured && t.Cause == health.Certificate:
		// The open connections were verified when they were made, and kubectl proxy keeps them.
		m.upstream.CloseIdle()
	case t.To == health.Misconfigured:
		c.closeForeign(m)
		c.abortRequests(m)
	case t.To == health.Down, t.To == health.Degraded && t.Cause != health.Timeout:
		// Keep idle connections if there is no other server. They may still work when probes or new dials fail.
		if t.Cause == health.ShuttingDown || c.group.HealthData(t.ID).Alternative {
			m.upstream.CloseIdle()
		}
		if t.To == health.Down {
			m.upstream.Dismiss()
		}
		if t.Cause == health.Unverified && c.otherTakesRequests(t.ID) { // it may hang on everything but its probes
			c.openWork.OnUnverified(t.ID)
		}
	}
}

// closeForeign closes the connections to an address that does not lead to the cluster.
func (c *Cluster) closeForeign(m *member) {
	if named := c.members.withByName()[m.name]; named != nil && m.address != "" && !m.relayed() {
		named.upstream.CloseAt(m.address) // connections that were dialled by name may lead to this address too
		named.activity.ResetAt(m.address)
	}
	m.upstream.CloseConnections()
}

// onReplaced aborts the requests to a DOWN server once another server responds. Until then they could not
// be retried anywhere, so they wait as long as package silence allows.
func (c *Cluster) onReplaced(id string) {
	s, _ := c.group.Status(id)
	m := c.member(id)
	if m == nil {
		return
	}
	switch {
	case s.Cause == health.Timeout, s.Cause == health.ConnectTimeout, s.Cause == health.Unreachable:
		c.abortHTTPRequests(m) // resetPassthrough follows if nothing arrives on those connections either
	case c.stoppingBehindLoadBalancer(m):
		c.tasks.run(func(ctx context.Context) { c.abortWhenFinished(ctx, m) })
	default:
		c.abortRequests(m)
	}
}

// abortWhenFinished lets a stopping server finish its short requests, and then aborts the others.
func (c *Cluster) abortWhenFinished(ctx context.Context, m *member) {
	const interval = 500 * time.Millisecond // also lets the last response reach its client
	for stopping := true; stopping; {
		stopping = c.stoppingBehindLoadBalancer(m)
		if !wake.Sleep(ctx, nil, time.After(interval)) || c.group.State(m.upstream.ID) != health.Down {
			return
		}
	}
	c.abortRequests(m)
}

// stoppingBehindLoadBalancer reports whether a DOWN server is finishing its requests. Package health assumes
// so if the port is closed, but a TCP load balancer or a tunnel turns that into a reset connection.
func (c *Cluster) stoppingBehindLoadBalancer(m *member) bool {
	status, _ := c.group.Status(m.upstream.ID)
	return status.Cause == health.Reset && m.upstream.Finishing()
}

// abortRequests aborts all requests to a server. Streams end gradually, so as not to overload the other servers.
func (c *Cluster) abortRequests(m *member) {
	c.abortHTTPRequests(m)
	c.tasks.run(func(ctx context.Context) { c.hooks.ResetPassthrough(ctx, m.upstream.ID) })
}

// abortHTTPRequests is like abortRequests, but leaves the passthrough connections open.
func (c *Cluster) abortHTTPRequests(m *member) {
	m.upstream.CloseIdle()
	m.upstream.Dismiss()
	c.tasks.run(func(ctx context.Context) { c.hooks.Cut(ctx, m.upstream.ID) })
}

// logTransition writes one line. The first line about a server omits the
// previous state, which was only assumed. m may be nil.
func (c *Cluster) logTransition(t health.Transition, first bool, m *member) {
	level := zap.InfoLevel
	discovered := m != nil && m.source == admin.SourceDiscovered
	switch {
	case discovered && t.From == health.Down && t.To != health.Ready && t.To != health.Misconfigured:
		level = zap.DebugLevel // a discovered address that never worked
	case t.To == health.Down, t.To == health.Misconfigured:
		level = zap.WarnLevel
	}
	fields := []zap.Field{zap.String("upstream", t.ID)}
	if !first {
		fields = append(fields, zap.String("was", t.From.String()))
	}
	if m != nil && (t.To == health.Suspect || t.To == health.Down) {
		if peer := m.reportedBy.Load(); peer != nil {
			fields = append(fields, zap.String("reportedBy", *peer))
		}
	}
	fields = append(fields, zap.String("reason", t.Reason))
	if t.Diagnosis != cause.None {
		fields = append(fields, zap.String("cause", string(t.Diagnosis)))
	}
	if level == zap.WarnLevel {
		fields = append(fields, zap.String("remedy", c.remedyForLog(t.Diagnosis)))
	}
	c.log.Log(level, c.upstreamNoun()+" is "+t.To.String(), fields...)
}

// onProbe applies a probe's result to the member, the outage and the circuit breaker.
func (c *Cluster) onProbe(id string, r health.Result) {
	m := c.member(id)
	if m == nil || r.Kind == health.Local { // a local failure says nothing about the server
		return
	}
	if r.Code != 0 {
		m.reportedBy.Store(nil)
	}
	c.markProbed(id)
	if r.Kind == health.Timeout || r.Kind == health.ConnectTimeout || c.works(id) {
		c.adoptPassthrough(m)
	}
	c.recordForFailover(m, r)
	c.observeLatency(m, r)
	c.progress.send()
	c.reportFailing(id)
	if r.Kind != health.Pass && r.Kind != health.Timeout {
		m.restarts.Add(1)
	}
	if m.upstream.Silence.NoteProbe(r.Kind == health.Timeout, r.Code != 0) {
		m.upstream.CloseUnpinged()
	}
	if r.Kind == health.Unverified {
		c.tests.TestStorageIfDue(c.testServer(m))
	}
	if m.onStandby() {
		return
	}
	if r.Code != 0 {
		if r.Kind == health.Pass || r.Kind == health.NotReady { // any other server that responds cannot take over
			c.outage.end()
		}
		c.names.Last.NoteResponse()
	} else if r.Unconnected {
		c.outage.begin()
	}
	c.tests.OnProbe(c.testServer(m), r.Kind == health.Pass)
	c.openWork.OnProbe(c.workServer(m), r)
	if r.Kind == health.Pass || r.Kind == health.NotReady || r.Kind == health.Credential {
		m.responded.Store(true)
		if r.Kind != health.Credential && !c.usage.gate.Resting() && c.group.HealthData(id).SlowToConnect() {
			m.upstream.Own().Keep() // connect in advance, so that a failover to this server is fast
		}
	}
}

// onTrouble implements [health.Options.OnTrouble]. Probes that omit the credential hide that failure, but do not end it.
func (c *Cluster) onTrouble(trouble string) {
	if trouble != "" && c.hosts.upstreams.Revoker() != "" {
		return // no traffic is sent, and each host's transition names the revocation
	}
	if trouble != "" || !c.identity.Load().CredentialFails() {
		c.logTrouble(trouble)
	}
}

// logTrouble logs a failure that all servers have in common. An empty text means that the failure
// is over.
func (c *Cluster) logTrouble(trouble string) {
	noun := c.upstreamNoun()
	field := zap.String("trouble", strings.Replace(trouble, "API server", noun, 1)) // package health knows no hosts
	switch trouble {
	case "":
		c.log.Info(noun + "s no longer share a failure")
	case health.AllSlow:
		c.log.Warn("all "+noun+"s are slow; still sending traffic", field)
	default:
		c.log.Warn("all "+noun+"s report the same failure; still sending traffic", field)
	}
}

// onBreaker reports a breaker's change. The trials between an opening and a closing are logged only for debugging.
func (c *Cluster) onBreaker(id string, from, to balancer.BreakerState) {
	c.metrics.Upstream(c.name, id).BreakerChanged(to.String())
	level := zap.DebugLevel
	text := "the breaker is " + to.String() + ", was " + from.String()
	fields := []zap.Field{zap.String("upstream", id), zap.String("was", from.String())}
	if from == balancer.BreakerClosed {
		why := c.pool.BreakerCause(id)
		level = zap.WarnLevel
		text += ": " + why
		fields = append(fields, zap.String("cause", why))
	} else if to == balancer.BreakerClosed {
		level = zap.InfoLevel
	}
	c.log.Log(level, "circuit breaker is "+to.String(), fields...)
	c.hooks.Event(admin.Event{Kind: admin.EventBreaker, Cluster: c.name, Upstream: id, Text: text})
	if m := c.member(id); m != nil {
		c.hooks.Observed(m.key)
	}
}
