package cluster

import (
	"time"

	"go.uber.org/zap"

	"github.com/kuberelay/kuberelay/admin"
)

// Attempted implements [forward.Recorder].
func (c *Cluster) Attempted(id, outcome string, firstByte time.Duration) {
	m := c.metrics.Upstream(c.name, id)
	m.Request(outcome)
	if firstByte >= 0 {
		m.FirstByte(firstByte)
	}
}

// Retried implements [forward.Recorder].
func (c *Cluster) Retried(reason string) { c.metrics.Retry(c.name, retryReason(reason)) }

// BudgetExhausted implements [forward.Recorder].
func (c *Cluster) BudgetExhausted() { c.metrics.RetryBudgetExhausted(c.name) }

// Hedged implements [forward.Recorder].
func (c *Cluster) Hedged(result string) { c.metrics.Hedge(c.name, result) }

// retryReason maps the outcome that led to a retry to the label of the metric.
func retryReason(outcome string) string {
	switch outcome {
	case admin.OutcomeReset, admin.OutcomeTimeout, admin.OutcomeMismatched:
		return admin.RetryNoResponse
	}
	return outcome
}

// Mismatched reports that an API server, or a proxy in front of it, sent a response that belongs to another
// request. The data path has already discarded the response and closed the connection.
func (c *Cluster) Mismatched(id string) {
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
