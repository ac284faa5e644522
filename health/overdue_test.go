package health

import (
	"context"
	"net/url"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// delayedProber passes each probe after a delay, unless the probe times out first.
type delayedProber func(id string) time.Duration

func (p delayedProber) Probe(ctx context.Context, t Target, _ string, _ bool) Result {
	select {
	case <-time.After(p(t.ID)):
		return Result{Kind: Pass, Code: 200}
	case <-ctx.Done():
		return Result{Kind: Timeout}
	}
}

func (delayedProber) Forget(string) {}

// firstMove runs the default health checks on the servers a, b and c, which respond quickly until
// the onset and with the given delays for a minute after it. It returns the first server whose
// watches are moved, and how long after the onset.
func firstMove(onset time.Duration, delays map[string]time.Duration) (id string, after time.Duration) {
	began := time.Now()
	var first sync.Once
	group := NewGroup(Config{}, delayedProber(func(id string) time.Duration {
		if time.Since(began) < onset {
			return 10 * time.Millisecond
		}
		return max(delays[id], 10*time.Millisecond)
	}), Options{
		Random:    func() float64 { return 0.999 }, // the longest intervals
		OnSilence: func(silent string) { first.Do(func() { id, after = silent, time.Since(began)-onset }) },
	})
	var all []Target
	for _, id := range []string{"a", "b", "c"} {
		all = append(all, Target{ID: id, URL: &url.URL{Host: id}})
	}
	group.Set(all)
	ctx, cancel := context.WithTimeout(context.Background(), onset+time.Minute)
	defer cancel()
	_ = group.Run(ctx)
	return id, after
}

func TestWatchesLeaveOnlyAServerThatHasFrozen(t *testing.T) {
	const slow, frozen = 1500 * time.Millisecond, time.Hour
	for name, tc := range map[string]struct {
		delays map[string]time.Duration
		want   string
	}{
		"one is frozen":           {map[string]time.Duration{"a": frozen}, "a"},
		"all are slow":            {map[string]time.Duration{"a": slow, "b": slow, "c": slow}, ""},
		"all are slow, unequally": {map[string]time.Duration{"a": 1900 * time.Millisecond, "b": slow, "c": 600 * time.Millisecond}, ""},
		"all are frozen":          {map[string]time.Duration{"a": frozen, "b": frozen, "c": frozen}, ""},
		"one is a little slow":    {map[string]time.Duration{"a": 900 * time.Millisecond}, ""},
	} {
		t.Run(name, func(t *testing.T) {
			for onset := 10 * time.Second; onset < 13*time.Second; onset += 100 * time.Millisecond {
				synctest.Test(t, func(t *testing.T) {
					if id, after := firstMove(onset, tc.delays); id != tc.want || after > 3500*time.Millisecond {
						t.Errorf("from %v on: watches leave %q after %v, want %q within 3.5 s", onset, id, after, tc.want)
					}
				})
			}
		})
	}
}

func TestWatchesStayAtAServerThatIsAlwaysSlow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		if id, _ := firstMove(0, map[string]time.Duration{"a": 1500 * time.Millisecond}); id != "" {
			t.Errorf("watches leave %q", id)
		}
	})
}
