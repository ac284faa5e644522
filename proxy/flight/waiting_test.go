package flight

import (
	"math/rand/v2"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kuberelay/kuberelay/proxy/upstream"
)

func TestStalledVisitsNoStream(t *testing.T) {
	var r Registry[string]
	u := &upstream.Upstream{ID: "a"}
	fly(&r, u, true)
	watch := fly(&r, u, true)
	watch.Streaming(true, nil)
	watch.mu.Lock() // a visit would wait for this lock
	defer watch.mu.Unlock()
	result := make(chan []*upstream.Upstream, 1)
	go func() { result <- r.Stalled(0) }()
	select {
	case got := <-result:
		if len(got) != 1 {
			t.Errorf("%v, want the upstream of the waiting request", got)
		}
	case <-time.After(time.Minute):
		t.Error("Stalled waits for the lock of a stream")
	}
}

func TestStalledFindsWhatASearchOfAllFlightsFinds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var r Registry[string]
		random := rand.New(rand.NewPCG(1, 2))
		flights := make([]Flight[string], 100)
		added := make([]bool, len(flights))
		for step := range 3000 {
			i := random.IntN(len(flights))
			switch f := &flights[i]; random.IntN(5) {
			case 0:
				f.Streaming(true, nil)
			case 1:
				f.Idle()
			case 2:
				if added[i] {
					f.Done()
				} else {
					r.Add(f) // perhaps with an attempt that is older than those in the list
				}
				added[i] = !added[i]
			default:
				f.Attempt(new(upstream.Upstream), true, nil)
			}
			<-time.After(time.Millisecond)
			longer := time.Duration(random.IntN(200)) * time.Millisecond
			got := r.Stalled(longer)
			want := 0
			r.each(func(f *Flight[string]) {
				stalled := f.phase == waiting && time.Since(f.wait.since) >= longer
				if stalled != slices.Contains(got, f.upstream) {
					t.Errorf("step %d: a flight's upstream is reported: %t, want %t", step, !stalled, stalled)
				}
				if stalled {
					want++
				}
			})
			if len(got) != want {
				t.Fatalf("step %d: %d upstreams, want %d", step, len(got), want)
			}
		}
	})
}
