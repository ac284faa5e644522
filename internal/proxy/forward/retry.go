package forward

import (
	"net/http"
	"time"

	"go.uber.org/zap"

	"github.com/kuberelay/kuberelay/balancer"
	"github.com/kuberelay/kuberelay/internal/net/silence"
)

// retryWindow is how long after its start a request may still be retried.
const retryWindow = 10 * time.Second

// maxRepeats is how often a request that a server may have processed is sent again, for all reasons
// together, unless more attempts are configured. Without this limit, a request in a cluster that is
// merely slow would never wait long enough for its response. Only a first lost connection and a
// server that is DOWN are left even after that.
const maxRepeats = 2

// nextAttempt decides whether to make another attempt, with a new credential or at another upstream. If
// so, it discards the response and returns true. next may be empty even then, and the caller has to
// wait for an upstream.
func (x *exchange) nextAttempt() (next choice, more bool) {
	v := x.at.verdict
	if x.tries.standInRefuses(&x.at) && x.Kind == balancer.Watch {
		// The watch followed identical watches there; send it to its own upstream now.
		x.at.discard(x.at.outcome(x.Account))
		x.tries.home = ""
		next = x.tries.choose()
		next.final = true
		return next, true
	}
	if v == verdictUnauthorized && x.renewLease() {
		x.at.discard(x.at.outcome(x.Account))
		x.Cluster.retried(v)
		return x.tries.choose(), true
	}
	// A server that dies loses all its requests at once, however many and however old they are.
	firstLoss := (v == verdictLost || v == verdictStale) && !x.tries.lost
	if firstLoss {
		x.tries.lost = true
		x.tries.restart()
		if x.tries.repeats == maxRepeats {
			x.tries.repeats-- // earlier moves must not make a read fail with its server
		}
	}
	// An attempt may have waited out an outage, and fail just when a server is back.
	if v.resend == resendAny && !x.tries.outlasted && time.Since(x.at.sent) >= silence.QuickDial && x.Cluster.hasReady() {
		x.tries.outlasted = true
		x.tries.restart()
	}
	if !x.tries.mayResend(&x.at, v) {
		return choice{}, false
	}
	x.tries.avoidUpstream(&x.at, v)
	next = x.tries.choose()
	// If no upstream is left to try, a response is passed on, although another upstream might give
	// a better one later. A request that has no response, or that was not processed, is held and
	// then sent again.
	if (next.ok || x.at.resp == nil || v.resend == resendAny && !v.held) && x.tries.chargeRetry(&x.at, v, firstLoss) {
		x.at.discard(x.at.outcome(x.Account))
		if v.resend != resendAny {
			x.tries.uncertain = true
			x.tries.repeats++
		}
		// Other idle connections may have the same fault.
		x.out.request.Fresh = x.out.request.Fresh || v == verdictStale || v == verdictMismatched
		x.Cluster.retried(v)
		x.Debug("request goes to another API server", zap.String("upstream", x.at.ID()), zap.String("outcome", v.outcome), zap.Error(x.at.err))
		return next, true
	}
	if next.ok {
		x.tries.skip(&next)
	}
	return choice{}, false
}

// avoidUpstream keeps the next attempt away from the upstream that has failed. A fault of a single
// connection is no reason to leave an upstream, unless it happens twice.
func (t *tries) avoidUpstream(at *attempt, v verdict) {
	switch {
	case v.ready && at.resp != nil:
		t.noteStandIn(at.ID())
	case v.ready && !t.retriedSame:
		t.retriedSame = true
		return
	}
	t.tried = append(t.tried, at.ID())
}

// mayMove reports whether the request may leave an upstream that is silent, but not
// DOWN.
func (t *tries) mayMove() bool {
	return t.safe() && t.Body.rewindable() && t.repeats < maxRepeats
}

// mayRepeat reports whether the limits on attempts allow another one. A free attempt is allowed even
// if retries are switched off.
func (t *tries) mayRepeat(free bool) bool {
	if free && t.repeats < maxRepeats {
		return true
	}
	retries := t.Cluster.Pool.Config().Retry.MaxAttempts - 1
	return t.repeats < max(maxRepeats, retries) && (free || t.charged < retries)
}

// mayResend reports whether the outcome table, the request's body and the time limit allow another
// attempt.
func (t *tries) mayResend(at *attempt, v verdict) bool {
	switch v.resend {
	case resendNever:
		return false
	case resendReads:
		if t.Protocol != "" || t.HTTP.Method != http.MethodGet && t.HTTP.Method != http.MethodHead {
			return false
		}
	case resendSafe:
		if !t.safe() {
			return false
		}
	case resendAny:
	}
	if v.ready && at.resp != nil && !t.mayStandIn() {
		return false
	}
	if v.once && (t.charged > 0 || t.Protocol != "") { // a server behind the API server may have acted on an upgrade
		return false
	}
	if unlimited := v.late || v.free && v.resend == resendAny; !unlimited && !t.mayRepeat(v.free) {
		return false
	}
	// However long other servers have failed to connect, the last try is still to come, unless this
	// attempt has already waited out a silent server.
	lastTry := (t.holdUntil.IsZero() || at.forced) && (v == verdictRefused || v == verdictDialTimeout && time.Since(at.sent) < silence.Limit-silence.PingAfter)
	return t.HTTP.Context().Err() == nil && t.Body.rewindable() && (v.late || lastTry || time.Since(t.since) < retryWindow)
}

// chargeRetry takes one retry from the budget, and reports false if the budget is exhausted. The
// budget is against storms of retries at living servers. Sending each read of a dead server once
// more is no storm.
func (t *tries) chargeRetry(at *attempt, v verdict, firstLoss bool) bool {
	allowed := t.Cluster.Pool.Retry(v.free, t.Account.Claim)
	if !allowed && firstLoss {
		alive, _ := t.Cluster.examine(t.HTTP.Context(), at.ID())
		allowed = !alive
	}
	if allowed && !v.free {
		t.charged++
	}
	if f := t.Cluster.Hooks.BudgetExhausted; f != nil && !allowed {
		f()
	}
	return allowed
}
