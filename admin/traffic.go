package admin

import (
	"net/http"

	dto "github.com/prometheus/client_model/go"
)

// TrafficStatus is what this process did in the last five minutes, in all clusters
// together. The lists are equally long and have a count for each finished interval,
// the oldest first. See [Metrics.Totals] for what is counted.
type TrafficStatus struct {
	IntervalSeconds int      `json:"intervalSeconds"`
	Requests        []uint64 `json:"requests"`  // streams count when they end
	Errors          []uint64 `json:"errors"`    // responses with a 5xx status
	Failovers       []uint64 `json:"failovers"` // retries, won hedges and resumed streams that a server's failure or drain caused
}

// Totals returns three counts since the start: all requests in kuberelay_requests_total, the requests
// that got a 5xx response, and the times that a request or stream moved because its API server failed,
// was slow or was drained. It reads every request series, so do not call it on the data path.
func (m *Metrics) Totals() (requests, failed, failovers uint64) {
	var series dto.Metric
	for key, r := range m.requestCache.all() {
		if r.total.Write(&series) != nil {
			continue // a counter's Write does not fail
		}
		n := uint64(series.GetCounter().GetValue())
		requests += n
		if key.code >= http.StatusInternalServerError {
			failed += n
		}
	}
	return requests, failed, m.failovers.Load()
}
