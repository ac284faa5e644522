package replica

import (
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/gossip/wire"
)

func TestAnExpiredRequestStillEndsTheGrantsBeforeIt(t *testing.T) {
	made := time.Now()
	now := made.Add(6 * 24 * time.Hour)
	request := func(counter uint64, lasts time.Duration, wantedMs uint64) *wire.Decision {
		v := &wire.Verdict{On: true, WantedMs: wantedMs, AtMs: wire.Milliseconds(made), UntilMs: wire.Milliseconds(made.Add(lasts))}
		return &wire.Decision{Kind: wire.Decision_GRANT, Target: []byte("12345678"), Counter: counter, By: "a", Body: wire.Body(v)}
	}
	for name, c := range map[string]struct {
		expired *wire.Decision
		merged  time.Time
	}{
		"nobody approved it":          {request(5, 24*time.Hour, 1000), made},
		"it was granted for a minute": {request(5, time.Minute, 0), made},
		"it comes from a state file":  {request(5, 24*time.Hour, 1000), now},
	} {
		t.Run(name, func(t *testing.T) {
			r := New()
			if Over(c.expired, c.merged) {
				t.Fatal("the request is not accepted")
			}
			r.Decide(c.expired, c.merged)
			r.Expire(now, time.Minute, nobody)
			if got := r.Decide(request(4, KeepWithdrawn, 0), now); got != Older {
				t.Fatalf("the earlier grant: %v, want %v", got, Older)
			}
			if got := r.Decide(c.expired, now); got != Known {
				t.Errorf("the request arrives again: %v, want %v", got, Known)
			}
			kept := r.Decision(TargetOf(c.expired))
			if v, err := kept.Verdict(); err != nil || v.GetOn() || v.GetUntilMs() != 0 {
				t.Errorf("kept %v, %v; want a withdrawal, which earlier releases accept too", v, err)
			}
			if week := made.Add(KeepWithdrawn); !Over(kept, week) || !Over(c.expired, week) {
				t.Error("the request is remembered for more than a week")
			}
			if got := r.Decide(request(5, KeepWithdrawn, 0), now); got != Changed {
				t.Errorf("its approval across a partition: %v, want %v", got, Changed)
			}
		})
	}
	if !Over(request(1, time.Minute, 0), now) {
		t.Error("a first request is remembered, although it has replaced nothing")
	}
}
