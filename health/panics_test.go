package health

import (
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/internal/testing/plant"
)

// A probe that panics says nothing about the server, and the next probe
// follows.
func TestAPanicInAProbeDoesNotChangeTheState(t *testing.T) {
	for _, c := range []struct {
		where  string
		server behaviour // that leads to such a probe
		after  State     // where that server is in the end
	}{
		{"health probe", up, Ready},
		{"liveness probe", notReady(true, "a"), Degraded},
		{"ping probe", hangs("/readyz"), Degraded},
	} {
		t.Run(c.where, func(t *testing.T) {
			bubble(t, Config{}, targets("a b"), func(b *harness) {
				b.until(3 * time.Second)
				planted := plant.At(t, c.where)
				b.prober.set("a", c.server)
				planted.Await()
				b.until(60 * time.Second)
				if s, _ := b.group.Status("a"); s.State != c.after {
					t.Errorf("%s (%s), want %s", s.State, s.Reason, c.after)
				}
				b.prober.set("a", up)
				b.until(120 * time.Second)
				if s, _ := b.group.Status("a"); s.State != Ready {
					t.Errorf("%s (%s) in the end, want READY", s.State, s.Reason)
				}
			})
		})
	}
}
