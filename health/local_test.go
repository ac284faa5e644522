package health

import (
	"testing"
	"time"
)

func TestLocalErrorsDoNotProlongTheQuickProbesAfterAFailure(t *testing.T) {
	for name, failure := range map[string]behaviour{"a timeout": frozen, "a refused connection": refuses} {
		t.Run(name, func(t *testing.T) {
			bubble(t, Config{}, targets("a"), func(b *harness) {
				b.prober.set("a", failure)
				b.until(2*time.Second + ms)
				b.prober.set("a", noFiles)
				b.until(10 * time.Second)
				at := b.prober.times("a", "/readyz")
				gap := at[len(at)-1] - at[len(at)-2]
				if state := b.group.State("a"); state != Suspect || gap != transitionInterval {
					b.t.Errorf("%v and probed every %v, want SUSPECT and %v", state, gap, transitionInterval)
				}
			})
		})
	}
}
