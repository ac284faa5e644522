package forward

import (
	"context"
	"errors"
	"time"

	"go.uber.org/zap"

	"github.com/kuberelay/kuberelay/balancer"
)

// rescueTimeout is how long another server has to respond to a failed read. A read whose error took longer
// than this is not sent again.
const rescueTimeout = 2 * time.Second

var errRescueTimeout = errors.New("the second server does not respond in time")

// rescue sends a read that has got a server error to other servers, for as long as package steering asks
// for that and the limits on retries allow it. Unlike a retry, it keeps the first response until there is a
// success to replace it: another server's 403 or 404 may come from a cache that lags.
func (x *exchange) rescue() *Failure {
	if x.streamingListAwaitsCache() {
		x.retry.avoid.add(wasTried, x.attempt.ID())
		return x.rescueOnce()
	}
	for x.retry.resend && x.isRead() && time.Since(x.retry.since) < retryWindow {
		if f := x.rescueOnce(); f != nil {
			return f
		}
	}
	return nil
}

// streamingListAwaitsCache reports whether the first attempt of a built-in resource's streaming list (WatchList)
// has found a watch cache that is starting. Another server has the same initial events. This is not compared,
// and so moves no client.
func (x *exchange) streamingListAwaitsCache() bool {
	if x.attempt.outcome != outcomeColdCache || x.Result.Attempts > 1 || x.retry.compared {
		return false
	}
	return x.Kind == balancer.Watch && x.isBuiltin() && x.Body.empty() && x.HTTP.URL.Query().Get("sendInitialEvents") == "true"
}

// rescueOnce makes at most one attempt. Afterwards, x.attempt is the attempt whose response the client gets.
func (x *exchange) rescueOnce() *Failure {
	s := &x.retry
	s.resend = false
	next := x.awaitAlternative()
	defer next.release() // in case the attempt is never sent
	if !next.ok || !x.sameLeaseAt(next.Value()) || !x.Cluster.Pool.SpareRetry(x.Account.Claim) {
		return nil
	}
	s.retries++
	s.repeats++
	x.Cluster.Recorder.Retried(outcomeServerError.label)
	x.Debug("failed read goes to another API server", zap.String("upstream", x.attempt.ID()))

	unused := x.attempt
	firstOut := x.out
	x.prepare(next.Value())
	x.shared.join(x, &next)
	if x.Tracer != nil {
		x.Tracer.Left()
	}
	s.rescuing = true
	defer func() {
		s.rescuing = false
		unused.discard(unused.breakerOutcome(x.Account))
		unused.Done()
		unused.cancel(nil)
	}()
	if f := x.send(&next); f != nil {
		return f
	}
	x.recordOutcome()
	if !x.attempt.succeeded() || x.attempt.ctx.Err() != nil {
		x.compareAttempt()
		x.attempt, unused = unused, x.attempt
		x.out = firstOut
		x.Result.Upstream = x.attempt.ID()
		x.Flight.Attempt(x.attempt.Value(), false, x.attempt.cancel)
	}
	return nil
}

// limitRescue cancels an attempt after rescueTimeout. Once stop has returned, that has either happened or
// never will.
func limitRescue(cancel context.CancelCauseFunc) (stop func()) {
	timer := timeoutGuard.After(rescueTimeout, func() { cancel(errRescueTimeout) })
	return func() {
		if !timer.Stop() {
			cancel(errRescueTimeout)
		}
	}
}

// awaitAlternative chooses a server that has not failed the request's kind, if the request may have another
// attempt. In a process that has just started, it waits for servers that are still being verified.
func (x *exchange) awaitAlternative() choice {
	ctx := x.HTTP.Context()
	id := x.attempt.ID()
	// The first probe may show that the upstream is a host.
	for x.retry.hasAttemptsLeft(x.maxRetries(), false) && ctx.Err() == nil && !x.Cluster.Hosts.Is(id) {
		until, changed := x.Cluster.Probes.Starting(id)
		if c := x.retry.pickAlternative(id); c.ok || !time.Now().Before(until) {
			return c
		}
		select {
		case <-changed:
		case <-time.After(time.Until(until)):
		case <-ctx.Done():
		}
	}
	return choice{}
}

// RepeatAfterWebhookError sends a write to other servers while they cannot call an admission webhook, and
// reports whether it did. The new result replaces those of the earlier attempts, which have stored nothing.
// The write may be repeated several times, because two addresses may lead to the same server. After an error that
// took as long as rescueTimeout, only the first repeat is made, so that the client's waits do not add up.
// The budget is not charged, because Helm's parallel writes all fail at once. Call it after [Write.AwaitResponse].
func (w *Write) RepeatAfterWebhookError() bool {
	x := w.x
	repeats := 0
	slow := false
	for w.Failure == nil && x.retry.resend && repeats < x.maxRetries() {
		slow = slow || x.attempt.latency >= rescueTimeout
		if slow && repeats > 0 {
			break
		}
		other := x.awaitAlternative()
		if !other.ok {
			break
		}
		other.release() // the repeat is steered there
		w.dropResponse()
		x.Cluster.Recorder.Retried(outcomeServerError.label)
		w.Repeat(nil)
		repeats++
	}
	return repeats > 0
}
