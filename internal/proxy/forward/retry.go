package forward

import (
	"net/http"
	"time"

	"go.uber.org/zap"

	"github.com/kuberelay/kuberelay/balancer"
)

// retryWindow is how long after its start a request may still be retried.
const retryWindow = 10 * time.Second

// maxMoves is how often a request may leave an upstream that is silent but not DOWN. Without this
// limit, a request in a cluster that is merely slow would never wait long enough for its response.
const maxMoves = 2

// nextAttempt decides whether to make another attempt, with a new credential or at another upstream. If
// so, it discards the response and returns true. next may be empty even then, and the caller has to
// wait for an upstream.
func (x *exchange) nextAttempt() (next choice, more bool) {
	v := x.at.verdict
	if x.standInRefuses() && x.Kind == balancer.Watch {
		// The watch followed identical watches there; send it to its own upstream now.
		x.at.discard(x.outcome())
		x.tries.home = ""
		next = x.choose()
		next.final = true
		return next, true
	}
	if v == verdictUnauthorized && x.renewLease() {
		x.at.discard(x.outcome())
		x.Cluster.retried(v)
		return x.choose(), true
	}
	// A server that dies loses all its requests at once, however many and however old they are.
	firstLoss := (v == verdictLost || v == verdictStale) && !x.tries.lost
	if firstLoss {
		x.tries.lost, x.tries.since = true, time.Now()
	}
	if !x.mayResend(v) {
		return choice{}, false
	}
	x.avoidUpstream(v)
	next = x.choose()
	// If no upstream is left to try, a response is passed on, although another upstream might give
	// a better one later. A request that has no response, or that was not processed, is held and
	// then sent again.
	if (next.ok || x.at.resp == nil || v.resend == resendAny && !v.held) && x.chargeRetry(v, firstLoss) {
		x.at.discard(x.outcome())
		x.tries.uncertain = x.tries.uncertain || v.resend != resendAny
		if v.late {
			x.tries.moves++
		}
		// Other idle connections may have the same fault.
		x.out.request.Fresh = x.out.request.Fresh || v == verdictStale || v == verdictMismatched
		x.Cluster.retried(v)
		x.Debug("request goes to another API server", zap.String("upstream", x.at.ID()), zap.String("outcome", v.outcome), zap.Error(x.at.err))
		return next, true
	}
	if next.ok {
		x.skip(&next)
	}
	return choice{}, false
}

// avoidUpstream keeps the next attempt away from the upstream that has failed. A fault of a single
// connection is no reason to leave an upstream, unless it happens twice.
func (x *exchange) avoidUpstream(v verdict) {
	switch {
	case v.ready && x.at.resp != nil:
		x.noteStandIn(x.at.ID())
	case v.ready && !x.tries.retriedSame:
		x.tries.retriedSame = true
		return
	}
	x.tries.tried = append(x.tries.tried, x.at.ID())
}

// mayMove reports whether the request may leave an upstream that is silent, but not
// DOWN.
func (x *exchange) mayMove() bool {
	return x.safe() && x.Body.rewindable() && x.tries.moves < maxMoves
}

// mayResend reports whether the outcome table, the request's body and the time limit allow another
// attempt.
func (x *exchange) mayResend(v verdict) bool {
	switch v.resend {
	case resendNever:
		return false
	case resendReads:
		if x.Protocol != "" || x.HTTP.Method != http.MethodGet && x.HTTP.Method != http.MethodHead {
			return false
		}
	case resendSafe:
		if !x.safe() {
			return false
		}
	case resendAny:
	}
	if v.ready && x.at.resp != nil && !x.mayStandIn() {
		return false
	}
	if v.once && (x.tries.charged > 0 || x.Protocol != "") { // a server behind the API server may have acted on an upgrade
		return false
	}
	if !v.free && x.tries.charged+1 >= x.Cluster.Pool.Config().Retry.MaxAttempts {
		return false
	}
	// A long wait for a connection ends when another server has become READY.
	late := v.late || v == verdictDialTimeout && x.Cluster.ReadyServers != nil && len(x.Cluster.ReadyServers()) > 0
	return x.HTTP.Context().Err() == nil && x.Body.rewindable() && (late || time.Since(x.tries.since) < retryWindow)
}

// chargeRetry takes one retry from the budget, and reports false if the budget is exhausted. The
// budget is against storms of retries at living servers. Sending each read of a dead server once
// more is no storm.
func (x *exchange) chargeRetry(v verdict, firstLoss bool) bool {
	allowed := x.Cluster.Pool.Retry(v.free, x.Account.Claim)
	if !allowed && firstLoss {
		alive, _ := x.Cluster.examine(x.HTTP.Context(), x.at.ID())
		allowed = !alive
	}
	if allowed && !v.free {
		x.tries.charged++
	}
	if f := x.Cluster.Hooks.BudgetExhausted; f != nil && !allowed {
		f()
	}
	return allowed
}
