package forward

import (
	"context"
	"time"
)

// hold waits for an upstream when there is none left to try. The request may be
// sent again, whatever was sent of it so far.
func (x *exchange) hold() choice {
	if x.tries.holdTill.IsZero() {
		x.tries.holdTill = time.Now().Add(x.Cluster.Pool.Config().Retry.HoldWhenAllDown)
	}
	if f := x.Cluster.Hooks.NoUpstream; f != nil {
		f()
	}
	if _, wait, _ := x.Cluster.outlook(); !wait || asked(x).Others {
		return choice{}
	}
	ctx, cancel := context.WithDeadline(x.HTTP.Context(), x.tries.holdTill)
	defer cancel()
	for {
		if len(x.tries.tried) > 0 {
			// All were tried, and those that are left are not known to be down:
			// pause, so that requests do not come again at once and all together.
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
		x.tries.tried = append(x.tries.tried, "") // eligible and gone again: pause
	}
}
