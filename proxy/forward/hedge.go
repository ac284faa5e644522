package forward

import (
	"context"
	"net/http"
	"strconv"
	"time"

	"github.com/kuberelay/kuberelay/balancer"
	"github.com/kuberelay/kuberelay/internal/http/httpclient"
	"github.com/kuberelay/kuberelay/internal/run/cancelable"
	"github.com/kuberelay/kuberelay/proxy/hedge"
	"github.com/kuberelay/kuberelay/proxy/target"
	"github.com/kuberelay/kuberelay/proxy/upstream"
)

// A read whose response is late is also sent to a second API server, and the first success is used.
// This is called a hedge, and package hedge decides when one is due. Hedges protect clients from a
// server that passes its probes but hangs on requests.

// The results of a hedge, as labels of kuberelay_hedges_total.
const (
	hedgeWon    = "won"    // the second API server responded first
	hedgeLost   = "lost"   // the first API server responded first
	hedgeDenied = "denied" // the hedge was not sent, for lack of budget or of another API server
)

// maxRepeatedList is the highest limit of a list that may be sent twice. The cost of a list to the API
// server grows with its limit.
//
// Source: kubectl's --chunk-size.
const maxRepeatedList = 500

// do sends a short request. If the request is a read and its response is late, do may send
// it a second time. Afterwards, x.attempt is the attempt whose result is returned.
func (x *exchange) do(ctx context.Context, conns *upstream.Connections) (resp *http.Response, err error) {
	var late *httpclient.Call
	hedgeAfter := x.hedgeAfter(x.attempt.sent)
	switch {
	case x.retry.rescuing:
		return conns.Do(ctx, &x.out.request)
	case hedgeAfter > 0:
		resp, late, err = conns.DoWithin(ctx, &x.out.request, hedgeAfter)
	case x.mayReconnect():
		resp, late, err = conns.DoUnlessSilent(ctx, &x.out.request, reconnectAfter)
	default:
		return conns.Do(ctx, &x.out.request)
	}
	if late == nil {
		return resp, err
	}
	if hedgeAfter > 0 {
		second := x.pickHedge()
		defer second.release() // in case the attempt is never sent, as after a panic
		if second.ok {
			late, _ = x.race(late, &second)
		}
	}
	return x.reconnect(late).Result()
}

// hedgeDelays returns the latency statistics for reads of this request's kind: the cluster's, and the
// client's if it has any. Both are nil for a request that is never hedged.
func (r *Request) hedgeDelays() (all *sharedDelay, own *hedge.Delay) {
	var gets, lists *hedge.Delay
	if l := r.Account.Latencies; l != nil {
		gets = &l.gets
		lists = &l.lists
	}
	switch {
	case !r.isConsistentRead() || !r.Body.empty():
		return nil, nil
	case r.Target.Verb != "list":
		return &r.Cluster.gets, gets
	case isShortList(r.HTTP.URL.RawQuery):
		return &r.Cluster.lists, lists
	}
	return nil, nil
}

// hedgeAfter returns how long a read that was sent at the given time waits before it is hedged. It
// returns 0 if the read is not hedged.
func (r *Request) hedgeAfter(sent time.Time) time.Duration {
	all, own := r.hedgeDelays()
	if all == nil {
		return 0
	}
	switch after := r.Cluster.Settings().Hedge.After; after {
	case hedge.Off:
		return 0
	case hedge.Auto:
		return all.after(own, sent)
	default:
		return time.Duration(after)
	}
}

// pickHedge chooses the upstream for a hedge. The choice is empty if the read may not be hedged now.
func (x *exchange) pickHedge() (c choice) {
	if !x.retry.mayHedge() {
		return choice{}
	}
	c.Attempt, c.ok = x.Cluster.Pool.Hedge(balancer.Request{
		Kind: x.Kind, Claim: x.Account.Claim,
		Tried: append(x.retry.avoid.ids(bySteering), x.attempt.ID()),
	}, x.Cluster.Settings().Hedge.Budget)
	if !c.ok {
		x.Cluster.Recorder.Hedged(hedgeDenied)
		return choice{}
	}
	if !x.sameLeaseAt(c.Value()) || x.Permit.Check() != nil {
		c.release()
		return choice{}
	}
	return c
}

// sameLeaseAt reports whether another upstream may get the request with the current attempt's credential.
func (x *exchange) sameLeaseAt(u *upstream.Upstream) bool {
	ctx, cancel := context.WithCancel(x.HTTP.Context())
	cancel() // do not wait for a new credential
	lease, err := x.Sender.LeaseAt(ctx, u)
	return err == nil && lease == x.Lease && u.URL.Scheme == x.out.scheme
}

// isShortList reports whether a list's limit is at most maxRepeatedList.
func isShortList(rawQuery string) bool {
	limit, _ := target.Query(rawQuery, "limit")
	n, err := strconv.Atoi(limit)
	return err == nil && n > 0 && n <= maxRepeatedList
}

// hedgedAttempt is one of the two attempts at a hedged read.
type hedgedAttempt struct {
	attempt
	out  outgoing
	call *httpclient.Call
}

// usable waits for the attempt's result, and reports whether the client can be given that result. An
// error qualifies only if the whole request has ended, because no other attempt can do better then.
func (r *hedgedAttempt) usable() bool {
	resp, err := r.call.Result()
	if err != nil {
		return endsRequest(context.Cause(r.ctx))
	}
	return resp.StatusCode != http.StatusTooManyRequests && resp.StatusCode < http.StatusInternalServerError
}

// isClientError waits for the response, and reports whether it is a client error.
func (r *hedgedAttempt) isClientError() bool {
	resp, err := r.call.Result()
	return err == nil && clientError(resp)
}

// race sends a second attempt while the current attempt is late, and returns the call that first
// has a usable result. If neither result is usable, race returns the late call, which may still be
// waiting for its response. sent reports whether the second attempt has got a connection.
func (x *exchange) race(late *httpclient.Call, c *choice) (_ *httpclient.Call, sent bool) {
	first := &hedgedAttempt{x.attempt, x.out, late}
	same := c.Value() == first.Value()
	x.retry.retries++ // a hedge counts as a retry
	x.retry.repeats++
	x.prepare(c.Value())
	x.out.request.Fresh = x.out.request.Fresh || same
	ctx, cancel := cancelable.WithCause(x.HTTP.Context())
	second := &hedgedAttempt{
		Attempt: c.Attempt, open: true, ctx: ctx, cancel: cancel, latency: -1, sent: time.Now(),
		out: x.out,
	}
	c.ok = false
	second.call = x.Sender.Connections(c.Value()).Begin(ctx, &x.out.request)
	x.Result.Attempts++

	won := false
	select {
	case <-first.call.Done():
		if abandoned := same && first.ctx.Err() != nil; !first.usable() && !abandoned {
			x.Flight.Attempt(c.Value(), x.retry.mayAbandon(), cancel) // the client now waits for the second attempt only
			won = second.usable() && (same || !second.isClientError())
		}
	case <-second.call.Done():
		// A secondary's 4xx never wins. One from the same upstream wins if the first connection stays idle.
		won = second.usable()
		if won && second.isClientError() {
			won = same && !endsBefore(first.call, first.sent.Add(deadConnAfter))
		}
	}
	winner := first
	loser := second
	result := hedgeLost
	if won {
		winner = second
		loser = first
		result = hedgeWon
	}
	x.Cluster.Recorder.Hedged(result)
	if won && !same {
		x.retry.setPrimary(first.ID())
		x.Cluster.Health.Failed(first.ID())
	}
	if !same && !won && (!second.call.Ended() || !second.usable()) {
		// A loser with a usable response remains available for a retry.
		x.retry.avoid.add(wasTried, loser.ID())
	}
	x.attempt = winner.attempt
	x.out = winner.out
	x.Result.Upstream = winner.ID()
	x.Flight.Attempt(winner.Value(), x.retry.mayAbandon(), winner.cancel)
	if cause := context.Cause(first.ctx); endsRequest(cause) {
		cancel(cause) // ending the request cancelled only the attempt in the registry, which is the first
	}
	hedgeLoser{
		Attempt: loser.Attempt, ctx: loser.ctx, call: loser.call, cluster: x.Cluster, account: x.Account,
		due: x.deadlineOf(loser.sent), overtaken: won && !same, mayPause: x.mayPause(),
		replaced: won && same && !second.call.Reused(),
	}.detach(loser.cancel)
	if sent = second.call.Sent(); same && !sent { // the server has not seen it, so it does not count
		x.retry.retries--
		x.retry.repeats--
	}
	return winner.call, sent
}
