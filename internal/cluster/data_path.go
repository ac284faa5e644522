package cluster

import (
	"context"
	"errors"
	"strings"
	"time"

	"go.uber.org/zap"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/balancer"
	"github.com/kuberelay/kuberelay/health"
	"github.com/kuberelay/kuberelay/internal/hosts"
	"github.com/kuberelay/kuberelay/proxy/forward"
	"github.com/kuberelay/kuberelay/proxy/hedge"
	"github.com/kuberelay/kuberelay/proxy/share"
	"github.com/kuberelay/kuberelay/proxy/stream"
)

// holdWindow is how long after the start of an outage a request may still wait for a server to return.
// kubectl makes eleven attempts within 32 seconds. If each one waited, kubectl would time out before it had
// an error message to show.
const holdWindow = 10 * time.Second

// newRoute makes the data path's view of a cluster.
func newRoute(c *Cluster) *forward.Cluster {
	name := c.name
	return &forward.Cluster{
		Name:        name,
		Pool:        c.pool,
		Credentials: c.kubeconfig,
		Groups:      c.groups,
		Hosts:       &c.hosts.upstreams,
		Resume:      func() bool { return c.config.Load().Streams.Resume },
		Share:       func() stream.Sharing { return c.config.Load().Streams.Share },
		Watches:     share.Hub{Count: func(watches, clients int) { c.metrics.SharedWatches(name, watches, clients) }},
		Hedge:       func() hedge.Config { return c.config.Load().Hedge },
		Origin:      func() string { return c.kubeconfig.Endpoint().Origin },
		ServerPath:  func() string { return c.kubeconfig.Endpoint().URL.Path },
		UserAgent:   c.kubeconfig.Endpoint().UserAgent,

		Mark: hosts.NewMark(),

		ReadyServers: c.readyServers,
		Hooks: forward.Hooks{
			Observe:    c.observe,
			Arrive:     c.usage.onRequest,
			Use:        c.usage.onAttempt,
			LastTry:    c.fallback,
			Examine:    c.checkAlive,
			NoUpstream: func() { c.usage.markUsed(); c.ProbeNow(""); c.names.Wake() },
			Outlook:    func() (why string, wait, retry bool) { return c.explainOutage(time.Now()) },
			Attempt: func(id, outcome string, firstByte time.Duration) {
				m := c.metrics.Upstream(name, id)
				m.Request(outcome)
				if firstByte >= 0 {
					m.FirstByte(firstByte)
				}
			},
			Retry:           func(reason string) { c.metrics.Retry(name, retryReason(reason)) },
			Resumed:         (&lostStreams{cluster: c}).record,
			Hedged:          func(result string) { c.metrics.Hedge(name, result) },
			Mismatched:      c.onMismatch,
			BudgetExhausted: func() { c.metrics.RetryBudgetExhausted(name) },
		},
	}
}

// readyServers implements [forward.Cluster.ReadyServers].
func (c *Cluster) readyServers() (ready []forward.ReadyServer) {
	for _, s := range c.activeServers() {
		if m := c.member(s.ID); m != nil && s.State == health.Ready {
			ready = append(ready, forward.ReadyServer{Upstream: m.upstream, Restarts: int(m.restarts.Load())})
		}
	}
	return ready
}

// observe is the passive health check: it reports the outcome of a request to the health group.
func (c *Cluster) observe(id string, o forward.Observation, err error) {
	switch o {
	case forward.ObservePass:
		c.group.ObservePass(id, time.Now().UnixNano())
		c.outage.end()
	case forward.ObserveAlive:
		c.group.ObserveAlive(id, time.Now().UnixNano())
		c.outage.end()
	case forward.ObserveShuttingDown:
		c.group.Observe(id, health.ShuttingDown)
	case forward.ObserveRefused, forward.ObserveCertificate:
		c.group.ObserveError(id, err)
		c.outage.begin()
	case forward.ObserveTimeout:
		if !errors.Is(err, errAwaitsVerification) {
			c.group.Observe(id, health.Timeout)
		}
	case forward.ObserveReset:
		c.group.Observe(id, health.Reset)
	case forward.ObserveSuspect:
		c.usage.markUsed()
		c.group.ProbeNow(id)
	case forward.ObserveNothing:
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

// onMismatch reports that an API server, or a proxy in front of it, sent a response that belongs to another
// request. The data path has already discarded the response and closed the connection.
func (c *Cluster) onMismatch(id string) {
	c.metrics.Upstream(c.name, id).Mismatched()
	skipped, due := c.mismatchLog.Due(id, time.Now())
	if !due {
		return
	}
	c.log.Warn(c.upstreamNoun()+" returned the response to another request; discarded it and closed the connection",
		zap.String("upstream", id), zap.Int("more-since-the-last-line", skipped))
	c.hooks.Event(admin.Event{Kind: admin.EventMismatch, Cluster: c.name, Upstream: id,
		Text: "returned the response to another request, which was discarded"})
}

// explainOutage implements [forward.Hooks.Outlook]. It returns why no server is usable, whether the request
// should wait for one, and whether the client should retry. Neither helps if all servers are misconfigured,
// or if the outage has lasted too long.
func (c *Cluster) explainOutage(now time.Time) (why string, wait, retry bool) {
	servers := c.activeServers()
	misconfigured := true
	unprobed := false
	everReady := c.everReady.Load()
	for _, s := range servers {
		misconfigured = misconfigured && s.State == health.Misconfigured
		everReady = everReady || s.State == health.Ready // onTransition may not have run yet
		if s.State == health.Down && s.LastProbe.IsZero() && s.LastError == "" {
			unprobed = true
		}
		if m := c.member(s.ID); m != nil && !s.LastProbe.IsZero() && !m.probed.Load() {
			unprobed = true // it was probed before the primary responded, and will be probed again
		}
	}
	// With a relay, waiting helps even at startup, because a route appears as soon as a peer offers one.
	mayRecover := everReady || unprobed || c.router.relay != nil
	wait = !misconfigured && mayRecover && !isLongOutage(servers, now)
	retry = !misconfigured && !c.outage.outlasts(restartWindow, now)
	return strings.TrimPrefix(reasons(c.group.Snapshot()), "; ") + c.outageRemedy(servers) + c.failoverHint(), wait, retry
}

// isLongOutage reports whether all servers have been unusable for longer than [holdWindow]. An open
// breaker does not make a server unusable, because the breaker closes by itself.
func isLongOutage(servers []health.Status, now time.Time) bool {
	for _, s := range servers {
		if class(s.State, s.Cause) < balancer.Down || now.Sub(s.Since) <= holdWindow {
			return false
		}
	}
	return true
}

// checkAliveTimeout is how long a request waits for a probe that may explain its failure.
const checkAliveTimeout = 500 * time.Millisecond

// checkAlive implements [forward.Hooks.Examine]. After a failed request, it waits for a new probe of the
// server, and reports whether the process is still running and whether it is starting up.
func (c *Cluster) checkAlive(ctx context.Context, id string) (alive, starting bool) {
	m := c.member(id)
	if m == nil {
		return false, false
	}
	ctx, cancel := context.WithTimeout(ctx, checkAliveTimeout)
	defer cancel()
	before, _ := c.group.Status(id)
	restarts := m.restarts.Load()
	for since, waited := time.Now(), true; waited; {
		waited = c.group.AwaitProbe(ctx, id, since)
	}
	after, _ := c.group.Status(id)
	return ctx.Err() == nil && m.restarts.Load() == restarts, before.Starting || after.Starting
}
