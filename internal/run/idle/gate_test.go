package idle

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

func TestWorkWaitsOnlyAtAClosedGate(t *testing.T) {
	for name, test := range map[string]struct {
		gate  *Gate
		stops bool
	}{
		"a gate":         {&Gate{}, true},
		"a watched gate": {&Gate{Watched: true}, false},
		"no gate":        {nil, false},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				g := test.gate
				var ticks atomic.Int32
				tick := func(ctx context.Context) bool {
					select {
					case <-time.After(time.Second):
						ticks.Add(1)
					case <-ctx.Done():
					}
					return ctx.Err() == nil
				}
				start := func() {
					go g.Run(t.Context(), func(ctx context.Context) {
						for tick(ctx) {
						}
					})
					go func() {
						for g.Wait(t.Context()) && tick(t.Context()) {
						}
					}()
				}
				start()
				for i, resting := range []bool{false, true, true, false, false, true, false} {
					if g != nil {
						g.Rest(resting)
					}
					if i == 1 {
						start()
					}
					<-time.After(2 * time.Second)
					before := ticks.Load()
					<-time.After(time.Minute)
					stopped := resting && test.stops
					if n := ticks.Load() - before; stopped != (n == 0) || !stopped && i > 0 && n < 4*59 {
						t.Errorf("step %d, resting %t: %d ticks in a minute", i, resting, n)
					}
					open := false
					select {
					case <-g.Opened():
						open = true
					default:
					}
					if open == stopped || g.Closed() != stopped || g.Resting() != (resting && g != nil) {
						t.Errorf("step %d, resting %t: open %t, Closed %t, Resting %t", i, resting, open, g.Closed(), g.Resting())
					}
				}
			})
		})
	}
}

func TestALoopThatEndsByItselfIsNotStartedAgain(t *testing.T) {
	runs := 0
	new(Gate).Run(t.Context(), func(context.Context) { runs++ })
	if runs != 1 {
		t.Errorf("%d runs, want 1", runs)
	}
}
