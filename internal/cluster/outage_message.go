package cluster

import (
	"errors"
	"slices"
	"time"

	"github.com/kuberelay/kuberelay/balancer"
	"github.com/kuberelay/kuberelay/health"
	"github.com/kuberelay/kuberelay/internal/cause"
	"github.com/kuberelay/kuberelay/internal/cluster/verify"
	"github.com/kuberelay/kuberelay/internal/http/httpclient"
	"github.com/kuberelay/kuberelay/internal/net/neterr"
	"github.com/kuberelay/kuberelay/proxy/upstream"
)

// holdWindow is how long after the start of an outage a request may still wait for a server to return.
// kubectl makes eleven attempts within 32 seconds. If each one waited, kubectl would time out before it had
// an error message to show.
const holdWindow = 10 * time.Second

// Outage implements [forward.Upstreams].
func (c *Cluster) Outage(lastErr error) upstream.Outage {
	o := c.explainOutage(time.Now())
	o.NamesCause = lastErr != nil && namesCause(c.group.Snapshot(), lastErr)
	return o
}

// explainOutage returns why no server is usable. Neither waiting nor retrying helps if all servers are
// misconfigured, or if the outage has lasted too long.
func (c *Cluster) explainOutage(now time.Time) upstream.Outage {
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
	return upstream.Outage{
		States: reasons(c.group.Snapshot()) + c.outageRemedy(servers) + c.failoverHint(),
		Hosts:  c.viaHosts(),
		Wait:   !misconfigured && mayRecover && !isLongOutage(servers, now),
		Retry:  !misconfigured && !c.outage.outlasts(restartWindow, now),
	}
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

// namesCause reports whether the reason of some server's state says all that a request's error would.
func namesCause(servers []health.Status, err error) bool {
	diagnosis := cause.OfError(err)
	switch {
	case errors.As(err, new(deniedDialError)):
		diagnosis = verify.CauseOf(err)
	case errors.As(err, new(httpclient.DeclinedError)):
		return false
	case neterr.IsTimeout(err) && diagnosis != cause.Unresolved, diagnosis == cause.Reset:
		return false // only the error says how far the request had come
	case diagnosis == cause.LocalFailure, diagnosis == cause.NotTLS:
		return false // only the error has the words of the system or of crypto/tls
	}
	return slices.ContainsFunc(servers, func(s health.Status) bool { return s.Diagnosis == diagnosis })
}
