package cluster

import (
	"context"
	"strings"
	"time"

	"go.uber.org/zap"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/balancer"
	"github.com/kuberelay/kuberelay/health"
	"github.com/kuberelay/kuberelay/internal/hosts"
	"github.com/kuberelay/kuberelay/internal/run/logthrottle"
	"github.com/kuberelay/kuberelay/proxy"
	"github.com/kuberelay/kuberelay/proxy/hedge"
	"github.com/kuberelay/kuberelay/proxy/share"
	"github.com/kuberelay/kuberelay/proxy/stream"
)

// holdWithin is how long after the start of an outage requests are still held. kubectl tries eleven
// times within 32 seconds. If each try were held, kubectl would time out before it had an error
// message to show.
const holdWithin = 10 * time.Second

// newRoute makes the data path's view of a cluster.
func newRoute(c *Cluster) *proxy.Cluster {
	name, seen := c.name, &passiveHealth{cluster: c}
	return &proxy.Cluster{
		Name:        name,
		Pool:        c.pool,
		Credentials: c.kubeconfig,
		Groups:      c.groups,
		Hosts:       &c.hosts.known,
		Resume:      func() bool { return c.config.Load().Streams.Resume },
		Share:       func() stream.Sharing { return c.config.Load().Streams.Share },
		Watches:     share.Hub{Count: func(watches, clients int) { c.metrics.SharedWatches(name, watches, clients) }},
		Hedge:       func() hedge.Config { return c.config.Load().Hedge },
		Origin:      func() string { return c.kubeconfig.Endpoint().Origin },
		ServerPath:  func() string { return c.kubeconfig.Endpoint().URL.Path },
		UserAgent:   c.kubeconfig.Endpoint().UserAgent,

		Mark: hosts.NewMark(),

		ReadyServers: c.readyServers,
		Hooks: proxy.Hooks{
			Observe:    seen.observe,
			Arrive:     c.usage.arrive,
			Use:        c.usage.attempt,
			LastTry:    c.lastTry,
			Examine:    c.examine,
			NoUpstream: func() { c.usage.note(); c.ProbeNow(""); c.names.early.send() },
			Outlook:    seen.outlook,
			Attempt: func(id, outcome string, firstByte time.Duration) {
				m := c.metrics.Upstream(name, id)
				m.Request(outcome)
				if firstByte >= 0 {
					m.FirstByte(firstByte)
				}
			},
			Retry:           func(reason string) { c.metrics.Retry(name, retryReason(reason)) },
			Resumed:         (&losses{cluster: c}).note,
			Hedged:          func(result string) { c.metrics.Hedge(name, result) },
			Mismatched:      seen.mismatched,
			BudgetExhausted: func() { c.metrics.RetryBudgetExhausted(name) },
		},
	}
}

// readyServers implements [proxy.Cluster.ReadyServers].
func (c *Cluster) readyServers() (ready []proxy.ReadyServer) {
	for _, s := range c.group.Snapshot() {
		if m := c.member(s.ID); m != nil && s.State == health.Ready {
			ready = append(ready, proxy.ReadyServer{Upstream: m.upstream, Restarts: int(m.restarts.Load())})
		}
	}
	return ready
}

// passiveHealth passes on what requests reveal about the servers' health.
type passiveHealth struct {
	cluster    *Cluster
	mismatches logthrottle.Throttle // limits the log lines about each upstream
}

// observe passes on to the health checks what an attempt has shown.
func (e *passiveHealth) observe(id string, o proxy.Observation, err error) {
	group := e.cluster.group
	switch o {
	case proxy.ObservePass:
		group.ObservePass(id, time.Now().UnixNano())
		e.cluster.outage.end()
	case proxy.ObserveShuttingDown:
		group.Observe(id, health.ShuttingDown)
	case proxy.ObserveRefused, proxy.ObserveCertificate:
		group.ObserveError(id, err)
		e.cluster.outage.begin()
	case proxy.ObserveTimeout:
		group.Observe(id, health.Timeout)
	case proxy.ObserveReset:
		group.Observe(id, health.Reset)
	case proxy.ObserveDoubt:
		e.cluster.usage.note()
		group.ProbeNow(id)
	case proxy.ObserveNothing:
	}
}

// retryReason maps the outcome that led to a retry to the label of the metric.
func retryReason(outcome string) string {
	switch outcome {
	case admin.OutcomeReset, admin.OutcomeTimeout, admin.OutcomeMismatched:
		return admin.RetryNoResponse
	}
	return outcome
}

// mismatched reports that an API server, or something in front of it, answered a
// request with the response to another one. No client got that response, and the
// connection is closed.
func (e *passiveHealth) mismatched(id string) {
	c := e.cluster
	c.metrics.Upstream(c.name, id).Mismatched()
	skipped, due := e.mismatches.Due(id, time.Now())
	if !due {
		return
	}
	c.log.Warn("API server answered a request with the response to another; discarded it and closed the connection",
		zap.String("upstream", id), zap.Int("more-since-the-last-line", skipped))
	c.hooks.Event(admin.Event{Kind: admin.EventMismatch, Cluster: c.name, Upstream: id,
		Text: "answered a request with the response to another, which was discarded"})
}

// outlook says why no server can be used. Holding a request helps if a server was usable until
// recently, or if a remembered server has not been probed yet. A retry by the client helps unless
// all servers are misconfigured, or the outage is longer than a restart.
func (e *passiveHealth) outlook() (why string, wait, retry bool) { return e.outlookAt(time.Now()) }

func (e *passiveHealth) outlookAt(now time.Time) (why string, wait, retry bool) {
	servers := e.cluster.group.Snapshot()
	misconfigured, unprobed := true, false
	for _, s := range servers {
		misconfigured = misconfigured && s.State == health.Misconfigured
		unprobed = unprobed || s.State == health.Down && s.LastProbe.IsZero() && s.LastError == ""
		if m := e.cluster.member(s.ID); m != nil && !s.LastProbe.IsZero() && !m.probed.Load() {
			unprobed = true // its probe came before the verdict on the kubeconfig's server, and is repeated
		}
	}
	// With a relay, waiting helps even at the start: a host that is cut off has a route as soon as
	// it has heard from its peers.
	wait = (e.cluster.everReady.Load() || unprobed || e.cluster.router.relay != nil) && !misconfigured && !isLongOutage(servers, now)
	return strings.TrimPrefix(reasons(servers), "; ") + e.cluster.failoverHint(), wait, !misconfigured && !e.cluster.outage.outlasts(restartWithin, now)
}

// isLongOutage reports whether all servers have been unusable for longer than [holdWithin]. An open
// breaker does not make a server unusable, because the breaker closes by itself.
func isLongOutage(servers []health.Status, now time.Time) bool {
	for _, s := range servers {
		if class(s.State, s.Cause) < balancer.Down || now.Sub(s.Since) <= holdWithin {
			return false
		}
	}
	return true
}

// examineFor is how long a request waits for a probe that may explain its failure.
const examineFor = 500 * time.Millisecond

// examine implements [proxy.Hooks.Examine].
func (c *Cluster) examine(ctx context.Context, id string) (alive, starting bool) {
	m := c.member(id)
	if m == nil {
		return false, false
	}
	ctx, cancel := context.WithTimeout(ctx, examineFor)
	defer cancel()
	before, _ := c.group.Status(id)
	restarts := m.restarts.Load()
	for since, waited := time.Now(), true; waited; {
		waited = c.group.AwaitProbe(ctx, id, since)
	}
	after, _ := c.group.Status(id)
	return ctx.Err() == nil && m.restarts.Load() == restarts, before.Starting || after.Starting
}
