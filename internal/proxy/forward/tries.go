package forward

import (
	"context"
	"slices"
	"time"

	"github.com/kuberelay/kuberelay/balancer"
	"github.com/kuberelay/kuberelay/proxy/upstream"
)

// tries chooses the upstream for each attempt of a request, and remembers where the request has
// been. retry.go has its rules for whether there is another attempt.
type tries struct {
	*Request
	since     time.Time // the time limit for retries counts from here
	repeating bool      // see [Source.Repeat]

	tried     []string // upstreams that are not chosen again
	buffer    [4]string
	forced    []string  // upstreams at which the request has made a last try
	home      string    // the upstream for which others stand in, if any; see stand_in.go
	holdUntil time.Time // the end of the wait for an upstream; zero if the request was never held

	charged     int  // retries that count towards the maximum number of attempts
	repeats     int  // how often the request was sent again although a server may have processed it
	retriedSame bool // the request was already retried at the upstream where it failed
	lost        bool // the request has lost a connection before
	outlasted   bool // an attempt has waited in vain until a server was READY
	renewed     bool // a refused credential was replaced
	uncertain   bool // an attempt may have been processed
}

// choice is the upstream for the next attempt, if there is one.
type choice struct {
	balancer.Attempt[*upstream.Upstream]
	ok     bool
	forced bool // the choice is a last try: see [tries.lastTry]
	final  bool // the choice is fixed: the request does not follow identical watches again
}

// release returns the chosen attempt to the balancer if it was not sent.
func (c *choice) release() {
	if c.ok {
		c.ok = false
		c.Report(balancer.Neutral)
		c.Done()
	}
}

// restart gives the request its time for retries, its last try and its wait for an upstream again.
func (t *tries) restart() { t.since, t.holdUntil, t.forced = time.Now(), time.Time{}, nil }

// choose asks the balancer for an upstream that was not tried.
func (t *tries) choose() (c choice) {
	c.Attempt, c.ok = t.Cluster.Pool.Pick(t.balancerRequest())
	return c
}

func (t *tries) balancerRequest() balancer.Request {
	return balancer.Request{
		Key: t.Account.Key, Kind: t.Kind, Tried: t.tried, Held: !t.holdUntil.IsZero(), Claim: t.Account.Claim,
		Own: t.resuming() || t.home != "",
	}
}

// skip returns an attempt to the balancer without sending it. The upstream counts as tried, so it
// is chosen again only after a pause.
func (t *tries) skip(c *choice) {
	c.release()
	t.tried = append(t.tried, c.ID())
}

// hold finds an upstream when the balancer has none left. It is called only if the request may be
// sent again, no matter what earlier attempts have sent. The request first goes to the kubeconfig's
// server, as it would through kubectl proxy. If that fails too, it waits for an upstream to come back.
func (t *tries) hold() choice {
	if t.holdUntil.IsZero() {
		t.holdUntil = time.Now().Add(t.Cluster.Pool.Config().Retry.HoldWhenAllDown)
	}
	if c := t.lastTry(); c.ok {
		return c
	}
	if f := t.Cluster.Hooks.NoUpstream; f != nil {
		f()
	}
	if _, wait, _ := t.Cluster.outlook(); !wait || t.asked().Others {
		return choice{}
	}
	ctx, cancel := context.WithDeadline(t.HTTP.Context(), t.holdUntil)
	defer cancel()
	for ctx.Err() == nil {
		// Pause for a random time, so that the held requests do not return all at once.
		select {
		case <-time.After(25*time.Millisecond + t.Cluster.Pool.Spread(75*time.Millisecond)):
		case <-ctx.Done():
			return choice{}
		}
		t.tried = t.tried[:0]
		if c := t.choose(); c.ok {
			return c
		}
		if c := t.lastTry(); c.ok {
			return c
		}
		if !t.Cluster.waitForUpstream(ctx, t.Account.name()) {
			break
		}
		if c := t.choose(); c.ok {
			return c
		}
	}
	return choice{}
}

// maxWaiting is how many requests [balancer.Pool.Wait] accepts at a time.
const maxWaiting = 1000

// waitForUpstream is [balancer.Pool.Wait] within the client's share of maxWaiting.
func (c *Cluster) waitForUpstream(ctx context.Context, client string) bool {
	if !c.waiting.TryAcquire(client, 1, maxWaiting) {
		return false
	}
	defer c.waiting.Release(client, 1)
	return c.Pool.Wait(ctx)
}

// lastTry chooses the kubeconfig's server whatever its health, once for each of its addresses. A
// client that has another host to try is better off there.
func (t *tries) lastTry() (c choice) {
	if t.asked().Others {
		return c
	}
	request := t.balancerRequest()
	request.Tried = slices.Concat(request.Tried, t.forced)
	if c.Attempt, c.ok = t.Cluster.LastTry(request); c.ok {
		c.forced, t.forced = true, append(t.forced, c.ID())
	}
	return c
}
