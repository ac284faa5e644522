package forward

import (
	"time"

	"go.uber.org/zap"

	"github.com/kuberelay/kuberelay/balancer"
	"github.com/kuberelay/kuberelay/internal/net/silence"
)

// nextAttempt applies [decideRetry] to the current attempt. If another attempt follows, it discards the
// response and returns true. next may be empty even then, and the caller has to wait for an upstream.
func (x *exchange) nextAttempt() (next choice, more bool) {
	s := &x.retry
	o := x.attempt.outcome
	if o == outcomeOK && s.primary == "" { // the fast path: decideRetry would stop, too
		return choice{}, false
	}
	action, reason, history := decideRetry(x.retryInput(), s.retryHistory)
	firstReset := history.wasReset && !s.wasReset
	s.retryHistory = history
	switch action {
	case actionStop:
		return x.retryRefused()
	case actionUsePrimary:
		x.discardAttempt()
		next = s.pick()
		next.final = true
		return next, true
	case actionRenew:
		if !x.renewLease() {
			return x.retryRefused()
		}
		x.discardForRetry(reason)
		return s.pick(), true
	case actionRetryOrHold, actionRetryOrStop:
		s.avoid.add(wasTried, x.attempt.ID())
	}
	next = s.pick()
	nowhereToRetry := !next.ok && action == actionRetryOrStop
	if nowhereToRetry || !s.chargeRetry(&x.attempt, firstReset) {
		next.release()
		return choice{}, false
	}
	x.discardForRetry(reason)
	if o.retry != retryAll {
		s.maybeProcessed = true
		s.repeats++
	}
	// Other idle connections may be just as bad.
	x.out.request.Fresh = x.out.request.Fresh || o == outcomeStaleConn || o == outcomeMismatched
	x.Debug("request goes to another API server",
		zap.String("upstream", x.attempt.ID()), zap.String("outcome", o.label), zap.Error(x.attempt.err))
	return next, true
}

func (x *exchange) retryInput() retryInput {
	a := &x.attempt
	now := time.Now()
	return retryInput{
		outcome: a.outcome, upstream: a.ID(), sent: a.sent, now: now,
		responded: a.resp != nil, fallback: a.fallback,
		lostWrite:     x.followsLostWrite() && now.Before(x.lostWrite.until),
		recovered:     a.outcome.retry == retryAll && now.Sub(a.sent) >= silence.QuickDial && x.Cluster.hasReady(),
		watchRejected: x.Kind == balancer.Watch && x.retry.rejectedBySecondary(a),

		read: x.isRead(), safe: x.safe(), upgrade: x.Protocol != "",
		rewindable: x.Body.rewindable(), canceled: x.HTTP.Context().Err() != nil, maxRetries: x.maxRetries(),
		// A resumed stream accepts only a successful response, so any upstream will do.
		pinned: x.sticky() && !x.retry.resuming() && !x.isConsistentRead(),
	}
}

func (x *exchange) discardForRetry(reason string) {
	x.discardAttempt()
	x.Cluster.Recorder.Retried(reason)
}

func (r *Request) maxRetries() int { return r.Cluster.Pool.Config().Retry.MaxAttempts - 1 }

// mayHedge reports whether the limits on attempts allow a hedge, or a repeat over a new connection.
func (s *retryState) mayHedge() bool { return s.hasAttemptsLeft(s.maxRetries(), false) }

// mayAbandon reports whether the request may leave an upstream that is unresponsive, but not DOWN.
func (s *retryState) mayAbandon() bool {
	return s.safe() && s.Body.rewindable() && s.repeats < maxRepeats
}

// chargeRetry takes one retry from the budget, and returns false if the budget is exhausted. The budget
// protects running servers from retry storms. So a request's first reset is retried even without
// budget, if a probe confirms that its server is dead.
func (s *retryState) chargeRetry(a *attempt, firstReset bool) bool {
	allowed := s.Cluster.Pool.Retry(a.outcome.free || s.followsLostWrite(), s.Account.Claim)
	if !allowed && firstReset {
		alive, _ := s.Cluster.Probes.Probe(s.HTTP.Context(), a.ID())
		allowed = !alive
	}
	if allowed && !a.outcome.free {
		s.retries++
	}
	if !allowed {
		s.Cluster.Recorder.BudgetExhausted()
	}
	return allowed
}
