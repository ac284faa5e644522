package health

import (
	"context"
	"testing"
	"testing/synctest"
	"time"
)

// After a timeout, the next probe is due at once. A probe that says nothing about the server leaves
// the timeout as the latest sample, and so does each of its successors.
func TestLocalErrorsAfterATimeoutKeepTheMinimumProbeGap(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newHarness(t, Config{}, targets("a")...)
		b.prober.set("a", frozen)
		b.run()
		b.prober.set("a", func(ctx context.Context, path string) Result {
			<-time.After(time.Millisecond)
			return noFiles(ctx, path)
		})
		b.until(3 * time.Second)
		b.expect("2s a READY→SUSPECT " + Timeout.String())
		times := b.prober.times("a", "/readyz")
		if len(times) < 3 {
			t.Fatalf("probes at %v: want more after the timeout", times)
		}
		for i := 1; i < len(times); i++ {
			if gap := times[i] - times[i-1]; gap < minProbeGap {
				t.Fatalf("probe %d came %v after the previous one, want at least %v", i, gap, minProbeGap)
			}
		}
	})
}
