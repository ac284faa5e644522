package health

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
)

func TestConfigureKeepsStatesAndTakesEffectAtOnce(t *testing.T) {
	bubble(t, Config{Interval: time.Hour}, targets("a b"), func(b *harness) {
		b.prober.set("b", notReady(true, "log"))
		b.group.ProbeNow("b")
		b.until(time.Minute)
		b.take()
		before := b.group.Snapshot()
		// Configure starts probes, whose results must not arrive before the comparison.
		compared := make(chan struct{})
		held := func(context.Context, string) Result {
			<-compared
			return Result{Kind: Pass, Code: 200}
		}
		b.prober.set("a", held)
		b.prober.set("b", held)
		b.group.Configure(Config{Path: "/livez", Interval: 10 * time.Second, HealthyThreshold: 1})
		for i, s := range b.group.Snapshot() {
			if s != before[i] {
				t.Errorf("%+v, want what it was: %+v", s, before[i])
			}
		}
		close(compared)
		b.until(81 * time.Second)
		want := []time.Duration{60 * time.Second, 70 * time.Second, 80 * time.Second}
		if diff := cmp.Diff(want, b.prober.times("a", "/livez")); diff != "" {
			t.Errorf("probes of the new path (-want +got):\n%s", diff)
		}
		if all := b.prober.times("a", "/readyz"); len(all) == 0 || slices.Max(all) > time.Second {
			t.Errorf("probes of the old path at %v, want none after the first second", all)
		}
		b.expect("1m0s b DEGRADED→READY pass")
	})
}

func TestConfigureChangesThresholdsBetweenFailures(t *testing.T) {
	bubble(t, Config{UnhealthyThreshold: 1000}, targets("a b"), func(b *harness) {
		b.until(time.Second)
		b.prober.set("a", resets)
		b.until(30 * time.Second)
		b.expect("2s a READY→SUSPECT reset")
		b.group.Configure(Config{UnhealthyThreshold: 3})
		b.until(31 * time.Second)
		if s := b.group.State("a"); s != Down {
			t.Errorf("after many failures %s, want DOWN", s)
		}
	})
}
