package forward

import (
	"context"
	"time"

	"github.com/kuberelay/kuberelay/balancer"
	"github.com/kuberelay/kuberelay/proxy/upstream"
)

// retryState chooses the upstream for each attempt of a request, and remembers the earlier attempts.
type retryState struct {
	*Request
	retryHistory
	steeringState
	repeating bool // see [Source.Repeat]
	avoid     avoidList
	lastErr   error // why the latest upstream gave no response, or was skipped
}

// choice is the upstream for the next attempt, if there is one.
type choice struct {
	balancer.Attempt[*upstream.Upstream]
	ok       bool
	fallback bool // it is the kubeconfig's server, chosen whatever its health
	final    bool // the choice is fixed: the request does not follow identical watches again
}

// release returns the chosen attempt to the balancer if it was not sent.
func (c *choice) release() {
	if c.ok {
		c.ok = false
		c.Report(balancer.Neutral)
		c.Done()
	}
}

// pick asks the balancer for an upstream that was not tried.
func (s *retryState) pick() (c choice) {
	c.Attempt, c.ok = s.Cluster.Pool.Pick(s.balancerRequest(byBalancer))
	if c.ok && s.avoid.needsSteering() {
		c.final = true // identical watches may be at an upstream that the request avoids
		s.steer(&c)
	}
	return c
}

func (s *retryState) balancerRequest(avoid avoidReason) balancer.Request {
	return balancer.Request{
		Key: s.Account.Key, Kind: s.Kind, Tried: s.avoid.ids(avoid), Held: !s.holdUntil.IsZero(), Claim: s.Account.Claim,
		Own: s.resuming() || s.primary != "",
	}
}

// skip returns an attempt to the balancer without sending it. The upstream counts as tried, so it
// is chosen again only after [retryState.hold] has waited.
func (s *retryState) skip(c *choice) {
	c.release()
	s.avoid.add(wasTried, c.ID())
}

// hold finds an upstream when the balancer has none left. It first falls back to the kubeconfig's
// server, where kubectl proxy would send the request. After that, it waits for an upstream to come
// back. The caller has checked that the request may be sent again.
func (s *retryState) hold() choice {
	if s.holdUntil.IsZero() {
		s.avoid.forget(wasFallback)
		s.holdUntil = s.holdDeadline()
	}
	if c := s.pickFallback(); c.ok {
		return c
	}
	s.Cluster.Health.NoUpstream()
	worthWaiting := s.Cluster.outage(nil).Wait || s.followsLostWrite()
	if !worthWaiting || s.downstreamAttempt().Others {
		return choice{}
	}
	ctx, cancel := context.WithDeadline(s.HTTP.Context(), s.holdUntil)
	defer cancel()
	for ctx.Err() == nil {
		// Pause for a random time, so that the held requests do not return all at once.
		spread := 75 * time.Millisecond
		if s.followsLostWrite() { // back off, because each of its attempts opens a connection
			spread += (lostWriteHold - time.Until(s.holdUntil)) / 10
		}
		select {
		case <-time.After(25*time.Millisecond + s.Cluster.Pool.Spread(spread)):
		case <-ctx.Done():
			return choice{}
		}
		s.avoid.forget(wasTried)
		if c := s.pick(); c.ok {
			return c
		}
		if c := s.pickFallback(); c.ok {
			return c
		}
		if !s.Cluster.waitForUpstream(ctx, s.Account.name()) {
			break
		}
		if c := s.pick(); c.ok {
			return c
		}
	}
	return choice{}
}

// holdDeadline returns when a wait for an upstream ends, if it begins now.
func (r *Request) holdDeadline() time.Time {
	if r.followsLostWrite() {
		return r.lostWrite.until
	}
	return time.Now().Add(r.Cluster.Pool.Config().Retry.HoldWhenAllDown)
}

// maxWaiting is how many requests [balancer.Pool.Wait] accepts at a time.
const maxWaiting = 1000

// waitForUpstream waits until an upstream is available: see [balancer.Pool.Wait]. It returns false at once
// if the client has used up its share of maxWaiting.
func (c *Cluster) waitForUpstream(ctx context.Context, client string) bool {
	if !c.waiting.TryAcquire(client, 1, maxWaiting) {
		return false
	}
	defer c.waiting.Release(client, 1)
	return c.Pool.Wait(ctx)
}

// pickFallback chooses the kubeconfig's server whatever its health, once for each of its addresses. It
// chooses nothing if the client is a proxy that can try another host instead.
func (s *retryState) pickFallback() (c choice) {
	if s.downstreamAttempt().Others {
		return c
	}
	if c.Attempt, c.ok = s.Cluster.Fallback(s.balancerRequest(byFallback)); c.ok {
		c.fallback = true
		s.avoid.add(wasFallback, c.ID())
	}
	return c
}
