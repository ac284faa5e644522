package health

import (
	"testing"
	"time"
)

func TestContactShowsAPendingProbeBeforeItTimesOut(t *testing.T) {
	bubble(t, Config{}, targets("a"), func(b *harness) {
		b.until(time.Second)
		for _, id := range []string{"a", "unknown"} {
			if probing, passed := b.group.Contact(id); !probing.IsZero() || !passed.IsZero() {
				t.Errorf("%s between two probes: %v, %v", id, probing, passed)
			}
		}
		then := time.Now()
		b.prober.set("a", hangs("/readyz"))
		b.group.Observe("a", Pass)
		b.group.ProbeNow("a")
		b.until(2 * time.Second)
		if probing, passed := b.group.Contact("a"); !probing.Equal(then) || !passed.Equal(then) || b.group.State("a") != Ready {
			t.Errorf("during a probe: %v, %v, want %v", probing, passed, then)
		}
	})
}
