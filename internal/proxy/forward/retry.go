package forward

import (
	"net/http"
	"time"

	"go.uber.org/zap"

	"github.com/kuberelay/kuberelay/balancer"
)

// retryWindow is for how long a request without an answer may be sent to another
// upstream.
const retryWindow = 10 * time.Second

// maxMoves is how often a request leaves an upstream that is silent, but not DOWN. On
// a cluster that is just slow, it would otherwise never stay for its answer.
const maxMoves = 2

// again decides whether there is another attempt, with a new credential or at
// another upstream. If there is, the response is discarded, and more is true; the
// choice may still have to be made.
func (x *exchange) again() (next choice, more bool) {
	v := x.at.verdict
	if standInRefuses(x) && x.Kind == balancer.Watch { // it has followed identical watches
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
	if !x.mayResend(v) {
		return choice{}, false
	}
	avoid(x, v)
	next = x.choose()
	// With no upstream left to try, an answer is passed on, even if another
	// upstream might give a better one; a request without an answer is held,
	// and then sent again.
	if (next.ok || x.at.resp == nil || v.resend == resendAny && !v.held) && x.chargeRetry(v) {
		x.at.discard(x.outcome())
		x.tries.uncertain = x.tries.uncertain || v.resend != resendAny
		if v.late {
			x.tries.moves++
		}
		x.out.request.Fresh = x.out.request.Fresh || v == verdictStale || v == verdictMismatched // other idle connections may be no better
		x.Cluster.retried(v)
		x.Debug("request goes to another API server", zap.String("upstream", x.at.ID()), zap.String("outcome", v.outcome), zap.Error(x.at.err))
		return next, true
	}
	if next.ok {
		x.skip(&next)
	}
	return choice{}, false
}

// avoid keeps the next attempt from the upstream that has failed. A fault of one connection is
// no reason to leave an upstream, unless it happens twice.
func avoid(x *exchange, v verdict) {
	switch {
	case v.ready && x.at.resp != nil:
		leaveHome(x, x.at.ID())
	case v.ready && !x.tries.stayed:
		x.tries.stayed = true
		return
	}
	x.tries.tried = append(x.tries.tried, x.at.ID())
}

// mayMove reports whether the request may leave an upstream that is silent, but not
// DOWN.
func (x *exchange) mayMove() bool {
	return x.safe() && x.Body.rewindable() && x.tries.moves < maxMoves
}

// mayResend reports whether the outcome table, the body and the clock allow
// another attempt.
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
	if v.ready && x.at.resp != nil && !mayStandIn(x) {
		return false
	}
	if v.once && (x.tries.charged > 0 || x.Protocol != "") { // a server beyond may have acted on the upgrade
		return false
	}
	if !v.free && x.tries.charged+1 >= x.Cluster.Pool.Config().Retry.MaxAttempts {
		return false
	}
	return x.HTTP.Context().Err() == nil && x.Body.rewindable() && (v.late || time.Since(x.tries.since) < retryWindow)
}

// chargeRetry takes the retry from the budget, if that has one left.
func (x *exchange) chargeRetry(v verdict) bool {
	if x.Cluster.Pool.Retry(v.free, x.Account.Claim) {
		if !v.free {
			x.tries.charged++
		}
		return true
	}
	if f := x.Cluster.Hooks.BudgetExhausted; f != nil {
		f()
	}
	return false
}
