package admin

import (
	"maps"
	"sync"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

// Outcomes of an attempt. The circuit breaker and retries use the same classification.
const (
	OutcomeSuccess      = "success"       // 1xx to 4xx, the API server did its work
	OutcomeThrottled    = "throttled"     // 429 of priority and fairness or an eviction
	OutcomeServerError  = "server_error"  // 500, and every 5xx that is not the kube-apiserver's own
	OutcomeUnavailable  = "unavailable"   // the kube-apiserver's own 502, 503 or 504
	OutcomeShuttingDown = "shutting_down" // the server responds that it is stopping or has not started yet
	OutcomeInitializing = "initializing"  // its watch cache is not ready yet
	OutcomeConnect      = "connect"       // no connection: refused, unreachable, timed out
	OutcomeCertificate  = "certificate"   // its certificate does not verify
	OutcomeUnprocessed  = "unprocessed"   // REFUSED_STREAM, GOAWAY, or nothing was written
	OutcomeStale        = "stale"         // a kept-alive connection was closed at the same moment
	OutcomeReset        = "reset"         // the connection broke after the request was sent
	OutcomeMismatched   = "mismatched"    // the response belonged to another request, and was not passed on
	OutcomeTimeout      = "timeout"       // no response in time
	OutcomeUnauthorized = "unauthorized"  // kuberelay's credential was refused
	OutcomeCanceled     = "canceled"      // the client disconnected
	OutcomeOvertaken    = "overtaken"     // another API server responded first
	OutcomeOther        = other
)

var outcomes = []string{OutcomeSuccess, OutcomeThrottled, OutcomeServerError, OutcomeUnavailable,
	OutcomeShuttingDown, OutcomeInitializing, OutcomeConnect, OutcomeCertificate, OutcomeUnprocessed,
	OutcomeStale, OutcomeReset, OutcomeMismatched, OutcomeTimeout, OutcomeUnauthorized,
	OutcomeCanceled, OutcomeOvertaken, OutcomeOther}

// Values of the label state.
var (
	upstreamStates = []string{StateReady, StateSuspect, StateDegraded, StateDown, StateMisconfigured}
	breakerStates  = []string{"closed", "half-open", "open"}
)

// UpstreamMetrics are the series of one upstream. A nil *UpstreamMetrics counts
// nothing. Neither does a removed one: a late report does not bring its series
// back.
type UpstreamMetrics struct {
	requests map[string]prometheus.Counter // by outcome, all of them; immutable
	duration prometheus.Observer
	mismatch prometheus.Counter
	latency  latency
	moves    prometheus.Counter
	attempts atomic.Uint64 // the sum of requests

	breakerChanges map[string]prometheus.Counter // by the new state; immutable
}

type upstreamKey struct{ cluster, upstream string }

// upstreamSet is the upstreams whose series exist.
type upstreamSet struct {
	mu   sync.Mutex // serialises writers
	live atomic.Pointer[map[upstreamKey]*UpstreamMetrics]
}

func (s *upstreamSet) load() map[upstreamKey]*UpstreamMetrics {
	if p := s.live.Load(); p != nil {
		return *p
	}
	return nil
}

// SetUpstreams sets the upstreams of the cluster that have series: new series
// start at 0, those of removed upstreams are deleted, and the others stay
// unchanged.
func (m *Metrics) SetUpstreams(cluster string, ids []string) {
	m.upstreams.mu.Lock()
	defer m.upstreams.mu.Unlock()
	old := m.upstreams.load()
	live := maps.Clone(old)
	if live == nil {
		live = map[upstreamKey]*UpstreamMetrics{}
	}
	keep := make(map[string]bool, len(ids))
	for _, id := range ids {
		keep[id] = true
		key := upstreamKey{cluster, id}
		if live[key] == nil {
			live[key] = m.bindUpstream(key)
		}
	}
	for key := range old {
		if key.cluster == cluster && !keep[key.upstream] {
			delete(live, key)
			m.deleteUpstream(key)
		}
	}
	m.upstreams.live.Store(&live)

	m.addOutcomes(cluster)
	m.loadCache.get(cluster)
	m.budgetExhausted.WithLabelValues(label(cluster))
	for _, reason := range retryReasons {
		m.retryCache.get(cluster).get(reason)
	}
	m.hostsRefused.WithLabelValues(label(cluster), HostCertificate)
	m.hostsRefused.WithLabelValues(label(cluster), HostCluster)
	for _, result := range hedgeResults {
		m.hedges.WithLabelValues(label(cluster), result)
	}
	for _, result := range resumeResults {
		for _, reason := range resumeReasons {
			m.resumes.WithLabelValues(label(cluster), result, reason)
		}
	}
}

// Upstream returns the series of an upstream given to [Metrics.SetUpstreams],
// otherwise nil, which is safe to use. It neither locks nor allocates.
func (m *Metrics) Upstream(cluster, id string) *UpstreamMetrics {
	return m.upstreams.load()[upstreamKey{cluster, id}]
}

// Request counts an attempt; an outcome that is not one of the constants counts
// as "other".
func (u *UpstreamMetrics) Request(outcome string) {
	if u == nil {
		return
	}
	c, ok := u.requests[outcome]
	if !ok {
		c = u.requests[OutcomeOther]
	}
	c.Inc()
	u.attempts.Add(1)
}

// Requests returns how many attempts [UpstreamMetrics.Request] has counted.
func (u *UpstreamMetrics) Requests() uint64 {
	if u == nil {
		return 0
	}
	return u.attempts.Load()
}

// FirstByte records an attempt's time to first byte.
func (u *UpstreamMetrics) FirstByte(took time.Duration) {
	if u != nil {
		u.duration.Observe(took.Seconds())
		u.latency.observe(time.Now(), took)
	}
}

// Mismatched counts a response that belonged to another request.
func (u *UpstreamMetrics) Mismatched() {
	if u != nil {
		u.mismatch.Inc()
	}
}

// BreakerChanged counts a change of the upstream's circuit breaker, by its new state.
func (u *UpstreamMetrics) BreakerChanged(state string) {
	if u != nil && u.breakerChanges[state] != nil {
		u.breakerChanges[state].Inc()
	}
}

// ClientMoved counts a client that has left the upstream after an error response.
func (u *UpstreamMetrics) ClientMoved() {
	if u != nil {
		u.moves.Inc()
	}
}

func (m *Metrics) bindUpstream(key upstreamKey) *UpstreamMetrics {
	cluster := label(key.cluster)
	upstream := label(key.upstream)
	u := &UpstreamMetrics{
		requests: make(map[string]prometheus.Counter, len(outcomes)),
		duration: m.upstreamDuration.WithLabelValues(cluster, upstream),
		mismatch: m.mismatched.WithLabelValues(cluster, upstream),
		moves:    m.clientMoves.WithLabelValues(cluster, upstream),

		breakerChanges: make(map[string]prometheus.Counter, len(breakerStates)),
	}
	for _, state := range breakerStates {
		u.breakerChanges[state] = m.breakerChanges.WithLabelValues(cluster, upstream, state)
	}
	for _, outcome := range outcomes {
		u.requests[outcome] = m.upstreamRequests.WithLabelValues(cluster, upstream, outcome)
	}
	return u
}

func (m *Metrics) deleteUpstream(key upstreamKey) {
	match := prometheus.Labels{"cluster": label(key.cluster), "upstream": label(key.upstream)}
	m.upstreamRequests.DeletePartialMatch(match)
	m.upstreamDuration.DeletePartialMatch(match)
	m.mismatched.DeletePartialMatch(match)
	m.breakerChanges.DeletePartialMatch(match)
	m.clientMoves.DeletePartialMatch(match)
}
