// Package traffic keeps the requests, errors and failovers of the last five minutes, for
// the graphs of the status page. It samples the metrics' counters, so requests pay nothing.
package traffic

import (
	"context"
	"sync/atomic"
	"time"

	"github.com/kuberelay/kuberelay/admin"
)

const (
	interval = admin.LatencyInterval // so that all graphs of the page cover the same time
	points   = 60
)

// History is the recent traffic. The zero value is ready to use.
type History struct {
	latest atomic.Pointer[admin.TrafficStatus] // immutable
}

// Status returns the history, which the caller must not change; nil until the first
// interval is over. It takes no lock.
func (h *History) Status() *admin.TrafficStatus { return h.latest.Load() }

// Run samples the totals, which never decrease, until ctx ends.
func (h *History) Run(ctx context.Context, totals func() (requests, failed, failovers uint64)) {
	requests, failed, failovers := totals()
	last := time.Now()
	tick := time.NewTicker(interval)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		passed := time.Since(last).Round(interval)
		if passed == 0 { // the tick after a late one
			continue
		}
		last = last.Add(passed)
		r, e, f := totals()
		h.add(int(passed/interval), r-requests, e-failed, f-failovers)
		requests = r
		failed = e
		failovers = f
	}
}

// add appends the counts for the elapsed intervals. More than one has elapsed if the process was suspended.
func (h *History) add(intervals int, requests, failed, failovers uint64) {
	var old admin.TrafficStatus
	if latest := h.latest.Load(); latest != nil {
		old = *latest
	}
	extend := func(counts []uint64, n uint64) []uint64 {
		next := make([]uint64, min(len(counts)+intervals, points))
		kept := max(len(next)-intervals, 0)
		copy(next, counts[len(counts)-kept:])
		next[len(next)-1] = n
		return next
	}
	h.latest.Store(&admin.TrafficStatus{
		IntervalSeconds: int(interval / time.Second),
		Requests:        extend(old.Requests, requests),
		Errors:          extend(old.Errors, failed),
		Failovers:       extend(old.Failovers, failovers),
	})
}
