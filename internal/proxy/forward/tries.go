package forward

import (
	"context"
	"slices"
	"time"
)

// hold finds an upstream when the balancer has none left. It is called only if the request may be
// sent again, no matter what earlier attempts have sent. The request first goes to the kubeconfig's
// server, as it would through kubectl proxy. If that fails too, it waits for an upstream to come back.
func (x *exchange) hold() choice {
	if x.tries.holdUntil.IsZero() {
		x.tries.holdUntil = time.Now().Add(x.Cluster.Pool.Config().Retry.HoldWhenAllDown)
	}
	if c := x.lastTry(); c.ok {
		return c
	}
	if f := x.Cluster.Hooks.NoUpstream; f != nil {
		f()
	}
	if _, wait, _ := x.Cluster.outlook(); !wait || x.asked().Others {
		return choice{}
	}
	ctx, cancel := context.WithDeadline(x.HTTP.Context(), x.tries.holdUntil)
	defer cancel()
	for ctx.Err() == nil {
		// Pause for a random time, so that the held requests do not return all at once.
		select {
		case <-time.After(25*time.Millisecond + x.Cluster.Pool.Spread(75*time.Millisecond)):
		case <-ctx.Done():
			return choice{}
		}
		x.tries.tried = x.tries.tried[:0]
		if c := x.choose(); c.ok {
			return c
		}
		if c := x.lastTry(); c.ok {
			return c
		}
		if !x.Cluster.Pool.Wait(ctx) {
			break
		}
		if c := x.choose(); c.ok {
			return c
		}
	}
	return choice{}
}

// lastTry chooses the kubeconfig's server whatever its health, once for each of its addresses. A
// client that has another host to try is better off there.
func (x *exchange) lastTry() (c choice) {
	if x.asked().Others {
		return c
	}
	r := x.balancerRequest()
	r.Tried = slices.Concat(r.Tried, x.tries.forced)
	if c.Attempt, c.ok = x.Cluster.LastTry(r); c.ok {
		c.forced, x.tries.forced = true, append(x.tries.forced, c.ID())
	}
	return c
}
