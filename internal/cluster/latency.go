package cluster

import (
	"fmt"
	"slices"
	"time"

	"go.uber.org/zap"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/health"
	"github.com/kuberelay/kuberelay/internal/hosts"
)

// A host responds to probes from memory, so its report includes its own latency to the cluster. A proxy adds
// its probe's time, and the balancer compares the sums.

// ownSamples is of how many probes a server's latency is the lowest. A proxy reads one report many times, so a single
// slow probe would look like a lasting change.
const ownSamples = 3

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

// observeLatency records a probe's latency. A proxy's balancer gets only those of hosts, so that the choice among
// API servers does not depend on speed.
func (c *Cluster) observeLatency(m *member, r health.Result) {
	latency := latencyOf(r)
	switch {
	case !c.personal:
		samples := append(slices.Clone(m.latestLatencies()), latency)
		m.latencies.Store(new(samples[max(0, len(samples)-ownSamples):]))
	case r.Host != nil:
		c.pool.ObserveLatency(m.upstream.ID, latency)
	default:
		c.pool.ObserveLatency(m.upstream.ID, 0)
	}
}

func (m *member) latestLatencies() []time.Duration {
	if samples := m.latencies.Load(); samples != nil {
		return *samples
	}
	return nil
}

// latency returns the lowest of the member's latest latencies, or zero if none is known.
func (m *member) latency() (lowest time.Duration) {
	for _, latency := range m.latestLatencies() {
		if latency > 0 && (lowest == 0 || latency < lowest) {
			lowest = latency
		}
	}
	return lowest
}

// meanLatency returns what this host reports: the mean over the servers that get its clients. The fastest one's would
// attract clients who are then bound to another.
func (c *Cluster) meanLatency() hosts.Latency {
	var sum, count time.Duration
	for _, m := range c.othersThat(candidate.isReference, "") {
		if latency := m.latency(); latency > 0 && !m.refusesCredential.Load() {
			sum += latency
			count++
		}
	}
	return hosts.Latency(sum / max(count, 1))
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
