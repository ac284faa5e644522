package cluster

import (
	"fmt"
	"time"

	"go.uber.org/zap"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/health"
	"github.com/kuberelay/kuberelay/internal/hosts"
)

// A host responds to probes from memory, so its report includes its own latency to the cluster. A proxy adds
// its probe's time, and the balancer compares the sums.

// latencyOf returns the round-trip time to the cluster that a probe has shown, or zero if that is unknown.
func latencyOf(r health.Result) time.Duration {
	switch {
	case r.Kind != health.Pass && r.Kind != health.NotReady:
		return 0
	case r.Host == nil:
		return r.Latency
	case r.Host.Latency == 0:
		return 0
	}
	return r.Latency + time.Duration(r.Host.Latency)
}

// observeLatency gives the balancer the latency through a host. API servers have none there, so that the choice
// among them does not depend on speed.
func (c *Cluster) observeLatency(id string, r health.Result) {
	if !c.personal {
		return
	}
	var latency time.Duration
	if r.Host != nil {
		latency = latencyOf(r)
	}
	c.pool.ObserveLatency(id, latency)
}

// lowestLatency returns the latency of the fastest READY server, for this host's report.
func (c *Cluster) lowestLatency(servers []health.Status) hosts.Latency {
	var lowest time.Duration
	for _, s := range servers {
		m := c.member(s.ID)
		if m == nil || m.reportedState(s.State) != health.Ready {
			continue
		}
		latency := latencyOf(m.lastProbe.load())
		if latency > 0 && (lowest == 0 || latency < lowest) {
			lowest = latency
		}
	}
	return hosts.Latency(lowest)
}

// onFaster implements [balancer.Options.OnFaster].
func (c *Cluster) onFaster(from, to string, fromLatency, toLatency time.Duration) {
	before := fromLatency.Round(latencyPrecision)
	after := toLatency.Round(latencyPrecision)
	c.log.Info("proxy moves to a faster host", zap.String("upstream", from), zap.Stringer("latency", before),
		zap.String("to", to), zap.Stringer("toLatency", after))
	c.hooks.Event(admin.Event{
		Kind: "move", Cluster: c.name, Upstream: from,
		Text: fmt.Sprintf("proxy moved to %s, whose latency is %v instead of %v", to, after, before),
	})
}

// latencyPrecision is the unit to which logs and the status round a latency.
const latencyPrecision = 100 * time.Microsecond

// milliseconds converts a latency for the status. A known latency is never rounded to zero.
func milliseconds(latency time.Duration) float64 {
	if latency == 0 {
		return 0
	}
	rounded := max(latency.Round(latencyPrecision), latencyPrecision)
	return float64(rounded) / float64(time.Millisecond)
}
