package admin

import (
	"math/bits"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"
)

// RequestOutcome is the result of a request from the client's point of view.
type RequestOutcome uint8

// The values of [RequestOutcome].
const (
	RequestServed             RequestOutcome = iota // the cluster responded, even if with "not found"
	RequestClusterFailed                            // the cluster has failed or throttled it, or was not reached
	RequestKuberelayFailed                          // a credential, the audit log or a recording has failed
	RequestRefused                                  // the client is at fault
	RequestIsolatedError                            // like RequestClusterFailed, but [Metrics.Failing] ignores it
	RequestAggregatedAPIError                       // a RequestIsolatedError of an aggregated API that is unavailable
)

var requestOutcomes = [...]string{
	RequestServed:             "served",
	RequestClusterFailed:      "failed_by_cluster",
	RequestKuberelayFailed:    "failed_by_kuberelay",
	RequestRefused:            "refused",
	RequestIsolatedError:      "failed_by_cluster",
	RequestAggregatedAPIError: "failed_by_cluster",
}

// isolatedKinds are the labels of kuberelay_isolated_errors_total.
var isolatedKinds = map[RequestOutcome]string{RequestIsolatedError: "invalid_request", RequestAggregatedAPIError: "aggregated_api"}

// clusterOutcomes counts the requests for one cluster.
type clusterOutcomes struct {
	counters [len(requestOutcomes)]prometheus.Counter
	isolated [len(requestOutcomes)]prometheus.Counter // nil for the other outcomes
	// latest has a bit for each of the latest 32 requests that were not refused, which is 1 for a
	// failure. Of two concurrent updates, one may be lost.
	latest   atomic.Uint32
	failedAt atomic.Int64 // in Unix nanoseconds
}

// addOutcomes makes a cluster's series, so that rate() sees the first request of each outcome.
func (m *Metrics) addOutcomes(cluster string) {
	c := new(clusterOutcomes)
	for i, outcome := range requestOutcomes {
		c.counters[i] = m.outcomes.WithLabelValues(label(cluster), outcome)
	}
	for outcome, kind := range isolatedKinds {
		c.isolated[outcome] = m.isolatedErrors.WithLabelValues(label(cluster), kind)
	}
	m.outcomesOf.LoadOrStore(cluster, c)
}

// Outcome counts a request. It ignores a cluster that [Metrics.SetUpstreams] was not called for, so
// the name may be one that a client has sent.
func (m *Metrics) Outcome(cluster string, outcome RequestOutcome) {
	found, _ := m.outcomesOf.Load(cluster)
	c, known := found.(*clusterOutcomes)
	if !known {
		return
	}
	c.counters[outcome].Inc()
	switch latest := c.latest.Load(); {
	case outcome == RequestClusterFailed, outcome == RequestKuberelayFailed:
		c.failedAt.Store(time.Now().UnixNano())
		c.latest.Store(latest<<1 | 1)
	case c.isolated[outcome] != nil:
		c.isolated[outcome].Inc()
	case outcome == RequestServed && latest != 0:
		c.latest.Store(latest << 1)
	}
}

// Failing reports whether at least three of a cluster's latest 32 requests have failed, the last of
// them after the given time.
func (m *Metrics) Failing(cluster string, after time.Time) bool {
	found, _ := m.outcomesOf.Load(cluster)
	c, known := found.(*clusterOutcomes)
	return known && bits.OnesCount32(c.latest.Load()) >= 3 && c.failedAt.Load() > after.UnixNano()
}

// Limited counts a request that was over a limit. The client must be a configured name.
func (m *Metrics) Limited(client string) { m.limited.WithLabelValues(label(client)).Inc() }

// AddUnsharedCredential makes the series of [Metrics.UnsharedCredentialFailure], so that rate() sees the first failures.
func (m *Metrics) AddUnsharedCredential(cluster, client string) {
	m.unsharedFailures.WithLabelValues(label(cluster), label(client))
}

// UnsharedCredentialFailure counts a request that failed because of a credential on which only its client depends.
// Both names must be configured ones. Count the request with [Metrics.Outcome] too.
func (m *Metrics) UnsharedCredentialFailure(cluster, client string) {
	m.unsharedFailures.WithLabelValues(label(cluster), label(client)).Inc()
}
