package forward

import (
	"context"
	"time"
)

// hold waits for an upstream when none is left to try. It is called only if the request may be sent
// again, no matter what earlier attempts have sent.
func (x *exchange) hold() choice {
	if x.tries.holdUntil.IsZero() {
		x.tries.holdUntil = time.Now().Add(x.Cluster.Pool.Config().Retry.HoldWhenAllDown)
	}
	if f := x.Cluster.Hooks.NoUpstream; f != nil {
		f()
	}
	if _, wait, _ := x.Cluster.outlook(); !wait || asked(x).Others {
		return choice{}
	}
	ctx, cancel := context.WithDeadline(x.HTTP.Context(), x.tries.holdUntil)
	defer cancel()
	for {
		if len(x.tries.tried) > 0 {
			// All upstreams were tried, and some are not known to be down. Pause for a random time,
			// so that the held requests do not return immediately and all at once.
			pause := time.NewTimer(25*time.Millisecond + x.Cluster.Pool.Spread(75*time.Millisecond))
			select {
			case <-pause.C:
			case <-ctx.Done():
				pause.Stop()
				return choice{}
			}
		}
		if !x.Cluster.Pool.Wait(ctx) {
			return choice{}
		}
		x.tries.tried = x.tries.tried[:0]
		if c := x.choose(); c.ok || ctx.Err() != nil {
			return c
		}
		x.tries.tried = append(x.tries.tried, "") // the eligible upstream is gone again, so pause in the next round
	}
}
