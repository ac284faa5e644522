package forward

import (
	"context"
	"net/http"
	"slices"
	"strconv"
	"time"

	"github.com/kuberelay/kuberelay/balancer"
	"github.com/kuberelay/kuberelay/internal/http/h1"
	"github.com/kuberelay/kuberelay/internal/run/cancelable"
	"github.com/kuberelay/kuberelay/proxy/hedge"
	"github.com/kuberelay/kuberelay/proxy/target"
	"github.com/kuberelay/kuberelay/proxy/upstream"
)

// A read that its API server does not answer in time is sent to a second one as well,
// and the first success counts: package hedge says when. So a server that is
// healthy by its probes but does not answer requests delays nobody for long.

// How a hedge has ended: a label of kuberelay_hedges_total.
const (
	hedgeWon    = "won"    // the second API server answered first
	hedgeLost   = "lost"   // the first one did
	hedgeDenied = "denied" // it was not sent: no budget was left, or no API server
)

// longestList is the longest list that is asked for twice. Its cost to the API server
// grows with its limit.
//
// Source: kubectl's --chunk-size.
const longestList = 500

// do sends a request over HTTP/1.1, and a late read a second time. x.at is then the attempt
// with the answer.
func (x *exchange) do(ctx context.Context, to *upstream.Connections) (resp *http.Response, err error) {
	var late *h1.Call
	hedgeAfter := x.Cluster.hedgeAfter(x.delay(), x.at.sent)
	switch {
	case hedgeAfter > 0:
		resp, late, err = to.DoWithin(ctx, &x.out.request, hedgeAfter)
	case reconnects(x):
		resp, late, err = to.DoUnlessSilent(ctx, &x.out.request, reconnectAfter)
	default:
		return to.Do(ctx, &x.out.request)
	}
	if late == nil {
		return resp, err
	}
	if hedgeAfter > 0 {
		second := x.second()
		defer second.giveBack() // if it is never sent, as after a panic
		if second.ok {
			late = x.race(late, &second)
		}
	}
	return reconnect(x, late).Result()
}

// delay knows how long reads of this kind take. It is nil for a request that is never hedged.
func (x *exchange) delay() *hedge.Delay {
	switch {
	case !succeedsAlike(x) || !x.Body.empty() || x.Cluster.Hedge == nil:
		return nil
	case x.Target.Verb != "list":
		return &x.Cluster.gets
	case short(x.HTTP.URL.RawQuery):
		return &x.Cluster.lists
	}
	return nil
}

// hedgeAfter is how long a read that was sent at the given time waits for one upstream; 0: as
// long as it takes.
func (c *Cluster) hedgeAfter(d *hedge.Delay, sent time.Time) time.Duration {
	if d == nil {
		return 0
	}
	switch after := c.Hedge().After; after {
	case hedge.Off:
		return 0
	case hedge.Auto:
		if after := d.After(sent); !d.Slow() {
			return after
		}
		return 0
	default:
		return time.Duration(after)
	}
}

// second chooses another upstream for a late read, if one may answer it as well.
func (x *exchange) second() (c choice) {
	if x.tries.charged+1 >= x.Cluster.Pool.Config().Retry.MaxAttempts {
		return choice{}
	}
	c.Attempt, c.ok = x.Cluster.Pool.Hedge(balancer.Request{
		Kind: x.Kind, Tried: append(slices.Clone(x.tries.tried), x.at.ID()), Claim: x.Account.Claim,
	}, x.Cluster.Hedge().Budget)
	if !c.ok {
		x.Cluster.hedged(hedgeDenied)
		return choice{}
	}
	u := c.Value()
	ctx, cancel := context.WithCancel(x.HTTP.Context())
	cancel() // waiting for another credential is pointless: only the present one is sent twice
	lease, err := x.Sender.LeaseAt(ctx, u)
	if err != nil || lease != x.Lease || u.URL.Scheme != x.out.scheme || x.Permit.Check() != nil {
		c.giveBack()
		return choice{}
	}
	return c
}

// short reports whether a list is limited to few objects.
func short(rawQuery string) bool {
	limit, _ := target.Query(rawQuery, "limit")
	n, err := strconv.Atoi(limit)
	return err == nil && n > 0 && n <= longestList
}

// hedgedAttempt is one of the two attempts at a hedged read.
type hedgedAttempt struct {
	attempt
	out  outgoing
	call *h1.Call
}

// good waits for the response, and reports whether it can be the client's. If the request
// has ended, no other attempt can do better.
func (r *hedgedAttempt) good() bool {
	resp, err := r.call.Result()
	if err != nil {
		return final(context.Cause(r.ctx))
	}
	return resp.StatusCode != http.StatusTooManyRequests && resp.StatusCode < http.StatusInternalServerError
}

// denies waits for the response, and reports whether it is a client error.
func (r *hedgedAttempt) denies() bool {
	resp, err := r.call.Result()
	return err == nil && clientError(resp)
}

// race returns the call with the first good answer: that of the present attempt, which is
// late, or a second one. If neither is good, it is the present one, whose answer may still
// have to come.
func (x *exchange) race(late *h1.Call, c *choice) *h1.Call {
	first := &hedgedAttempt{x.at, x.out, late}
	same := c.Value() == first.Value()
	x.tries.charged++ // a hedge is a retry
	x.prepare(c.Value())
	x.out.request.Fresh = x.out.request.Fresh || same
	ctx, cancel := cancelable.WithCause(x.HTTP.Context())
	second := &hedgedAttempt{attempt: attempt{Attempt: c.Attempt, open: true, ctx: ctx, cancel: cancel, headers: -1, sent: time.Now()}, out: x.out}
	c.ok = false
	second.call = x.Sender.Connections(c.Value()).Begin(ctx, &x.out.request)
	x.Result.Attempts++

	won := false
	select {
	case <-first.call.Done():
		if left := same && first.ctx.Err() != nil; !first.good() && !left {
			x.Flight.Attempt(c.Value(), x.mayMove(), cancel) // that is what the client waits for now
			won = second.good() && (same || !second.denies())
		}
	case <-second.call.Done():
		won = second.good() && (!second.denies() || same && !endsBefore(first.call, first.sent.Add(silentAfter)))
	}
	winner, loser, result := first, second, hedgeLost
	if won {
		winner, loser, result = second, first, hedgeWon
	}
	x.Cluster.hedged(result)
	if won && !same {
		leaveHome(x, first.ID())
	}
	if !same && !won && (!second.call.Ended() || !second.good()) { // else it may answer a retry
		x.tries.tried = append(x.tries.tried, loser.ID())
	}
	x.at, x.out, x.Result.Upstream = winner.attempt, winner.out, winner.ID()
	x.Flight.Attempt(winner.Value(), x.mayMove(), winner.cancel)
	if cause := context.Cause(first.ctx); final(cause) {
		cancel(cause) // the flight knew only the first attempt when the request was ended
	}
	hedgeLoser{loser.Attempt, loser.ctx, loser.call, x.Cluster, x.Account, deadlineOf(x, loser.sent), won && !same}.leave(loser.cancel)
	return winner.call
}
