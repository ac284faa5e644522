package traffic

import (
	"slices"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/google/go-cmp/cmp"

	"github.com/kuberelay/kuberelay/admin"
)

func TestTheHistoryHasTheLastFiveMinutes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var h History
		var n atomic.Uint64
		n.Store(1000) // before the history began
		go h.Run(t.Context(), func() (uint64, uint64, uint64) { return 100 * n.Load(), 10 * n.Load(), n.Load() })
		synctest.Wait()
		if s := h.Status(); s != nil {
			t.Errorf("before the first interval: %+v", s)
		}
		count := func(more uint64) {
			n.Add(more)
			synctest.Sleep(interval)
		}
		count(1)
		count(0)
		count(3)
		early := h.Status()
		for i := range uint64(100) {
			count(i)
		}
		want := &admin.TrafficStatus{IntervalSeconds: 5, Requests: []uint64{100, 0, 300}, Errors: []uint64{10, 0, 30}, Failovers: []uint64{1, 0, 3}}
		if diff := cmp.Diff(want, early); diff != "" {
			t.Errorf("after three intervals (-want +got):\n%s", diff)
		}
		if got := h.Status().Failovers; len(got) != 60 || got[0] != 40 || got[59] != 99 {
			t.Errorf("later: %v, want 40 to 99", got)
		}
	})
}

func TestMissedIntervalsKeepTheirPlace(t *testing.T) {
	var h History
	h.add(1, 7, 0, 0)
	h.add(3, 8, 0, 0)
	if got := h.Status().Requests; !slices.Equal(got, []uint64{7, 0, 0, 8}) {
		t.Errorf("after a pause: %v", got)
	}
	h.add(1000, 9, 0, 0)
	if got := h.Status().Requests; !slices.Equal(got, append(make([]uint64, 59), 9)) {
		t.Errorf("after a long pause: %v", got)
	}
}
