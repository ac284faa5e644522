package e2e

import (
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/test/lab"
)

// TestHedgedReads cuts one of three servers off the network, or freezes it, under a
// steady load of reads.
func TestHedgedReads(t *testing.T) {
	limit := sized(3*time.Second, 2*time.Second) // reads beyond the hedge budget wait until the server is SUSPECT
	for name, fault := range map[string]struct{ begin, end func(*lab.Server) error }{
		"frozen":    {(*lab.Server).Stop, (*lab.Server).Cont},
		"blackhole": {(*lab.Server).Blackhole, (*lab.Server).Heal},
	} {
		t.Run(name, func(t *testing.T) {
			restored(t)
			r := frontAll(t)
			victim := r.bound()
			var (
				mu       sync.Mutex
				times    []time.Duration
				requests sync.WaitGroup
			)
			tick := time.NewTicker(time.Second / time.Duration(loadRate))
			defer tick.Stop()
			for i := range max(10, int(loadTime(t).Seconds())) * loadRate {
				<-tick.C
				if i == loadRate { // one second of load
					check(t, fault.begin(victim))
				}
				requests.Go(func() {
					begun := time.Now()
					code, _, body, err := r.request("GET", "/api/v1/namespaces/default", "")
					took := time.Since(begun)
					mu.Lock()
					defer mu.Unlock()
					times = append(times, took)
					if err != nil || code != http.StatusOK {
						t.Errorf("read %d: HTTP %d %v %.200s", i, code, err, body)
					}
				})
			}
			requests.Wait()
			check(t, fault.end(victim))
			slices.Sort(times)
			slow := times[len(times)*999/1000]
			hedged := r.hedged(t)
			t.Logf("%d reads: p50 %v, p99 %v, p99.9 %v, slowest %v; %.1f %% hedged", len(times),
				times[len(times)/2], times[len(times)*99/100], slow, times[len(times)-1], 100*hedged/float64(len(times)))
			if slow > limit {
				t.Errorf("p99.9 is %v, want %v at most", slow, limit)
			}
			if hedged == 0 || hedged > 0.05*float64(len(times)) {
				t.Errorf("%v of %d reads were hedged, want some, and at most 5 %%", hedged, len(times))
			}
		})
	}
}

// hedged is how many reads were sent to a second server.
func (r *relay) hedged(t *testing.T) (n float64) {
	t.Helper()
	_, series, err := r.metrics("kuberelay_hedges_total")
	check(t, err)
	for name, value := range series {
		if !strings.Contains(name, `"denied"`) {
			count, err := strconv.ParseFloat(value, 64)
			check(t, err)
			n += count
		}
	}
	return n
}
