package e2e

import (
	"math"
	"net/http"
	"slices"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/test/lab"
)

// TestHedgedReads cuts one of three servers off the network, or freezes it, under a steady load of
// reads. All reads are answered before the fault ends, and some by a hedge.
func TestHedgedReads(t *testing.T) {
	for name, fault := range map[string]struct{ begin, end func(*lab.Server) error }{
		"frozen":    {(*lab.Server).Stop, (*lab.Server).Cont},
		"blackhole": {(*lab.Server).Blackhole, (*lab.Server).Heal},
	} {
		t.Run(name, func(t *testing.T) {
			restored(t)
			// On a busy machine, slow reads may have spent the budget before the fault begins.
			for range sized(5, 1) {
				if hedgesWin(t, fault.begin, fault.end) || t.Failed() {
					return
				}
			}
			t.Error("no hedge has won during the fault")
		})
	}
}

// hedgesWin reads through a new proxy while its server has a fault, and reports whether a hedge won.
func hedgesWin(t *testing.T, begin, end func(*lab.Server) error) bool {
	t.Helper()
	const hedges = "kuberelay_hedges_total"
	r := frontAll(t)
	defer r.stop()
	victim := r.bound()
	// A proxy that has seen only a few reads cannot conclude that the whole cluster is slow.
	warmUp := sized(0, loadRate)
	times := make([]time.Duration, warmUp+int(loadTime(t).Seconds())*loadRate)
	var wonBefore float64
	requests := newRequests()
	defer requests.Wait()
	tick := time.Tick(time.Second / time.Duration(loadRate))
	for i := range times {
		if <-tick; i == warmUp {
			wonBefore = r.count(hedges, `"won"`)
			check(t, begin(victim))
		}
		requests.Go(func() {
			begun := time.Now()
			code, _, body, err := r.request("GET", "/api/v1/namespaces/default", "")
			times[i] = time.Since(begun)
			if err != nil || code != http.StatusOK {
				t.Errorf("read %d: HTTP %d %v %.200s", i, code, err, body)
			}
		})
	}
	requests.Wait()
	check(t, end(victim))
	slices.Sort(times)
	// Reads beyond the hedge budget wait until the server is SUSPECT.
	measured(t, "99.9 % of the reads were answered", times[len(times)*999/1000], 2*time.Second)
	all, won := r.count("kuberelay_requests_total", ""), r.count(hedges, `"won"`)
	hedged := won + r.count(hedges, `"lost"`)
	t.Logf("%v of %v reads were hedged; %v hedges won during the fault", hedged, all, won-wonBefore)
	if hedged > math.Ceil(0.05*max(all, float64(len(times)))) {
		t.Error("want at most 5 % hedged, rounded up")
	}
	return won > wonBefore
}
