package proxy

import (
	"context"
	"errors"
	"net/http"
	"strings"
	"time"

	"github.com/kuberelay/kuberelay/auth"
	"github.com/kuberelay/kuberelay/auth/header"
	"github.com/kuberelay/kuberelay/balancer"
	"github.com/kuberelay/kuberelay/internal/run/guard"
	"github.com/kuberelay/kuberelay/proxy/flight"
	"github.com/kuberelay/kuberelay/proxy/upstream"
)

// shared is the mode of a listener that tells its clients apart: each one's grant
// says with which credential and as whom the cluster is called. What the client
// itself sends for that never goes upstream.
type shared struct{ *Caller }

var _ mode = shared{}

func (s shared) client() string { return s.Client.Name }

// allowed finds a reload or a revocation that came while the request was at the
// gates.
func (s shared) allowed(x *exchange) *flight.EndedError {
	if stale := x.h.o.Shared.Stale; stale != nil && stale(x.r) {
		return errAuthorityReplaced
	}
	now := x.h.o.Shared.Access.Load()
	if now == s.Access {
		return nil
	}
	return now.review(s.Caller, time.Now())
}

// renew also finds the credential that a reload has put in the place of the grant's.
func (s shared) renew(x *exchange) *flight.EndedError {
	now := x.h.o.Shared.Access.Load()
	if now == s.Access {
		return nil
	}
	caller, ended := now.renew(s.Caller, time.Now())
	if ended != nil {
		return ended
	}
	if caller.Grant.Caller {
		caller.own = newCallersOwn(x.r)
	}
	x.mode, x.cluster = shared{caller}, caller.Grant.Cluster
	x.flight.Move(x.cluster, caller)
	return nil
}

var errAuthorityReplaced = &flight.EndedError{Reason: flight.CloseRemoved, Message: "the authority of clients' certificates was replaced"}

func (shared) unblock(x *exchange) (release func()) {
	control := http.NewResponseController(x.w)
	done := make(chan struct{})
	stop := guard.OnDoneWith(x.r.Context(), unblocking, unblocked.end, unblocked{control, x.r.ContentLength != 0, done})
	return func() {
		if !stop() {
			<-done
			_ = control.SetWriteDeadline(time.Time{}) // fails on a closed connection
		}
	}
}

// unblocked is the client's connection of a request.
type unblocked struct {
	control *http.ResponseController
	sends   bool
	done    chan struct{} // closed when the deadlines are set
}

var unblocking = guard.At("request end")

func (u unblocked) end(ctx context.Context) {
	defer close(u.done) // also after a panic: the request's own goroutine waits for it
	if flight.Ended(ctx) != nil {
		// On error the connection is hijacked, and the tunnel ends it.
		_ = u.control.SetWriteDeadline(time.Now().Add(farewell))
		if u.sends {
			_ = u.control.SetReadDeadline(time.Now())
		}
	}
}

func (s shared) record(x *exchange, r *Record) {
	r.Caller, r.CloseReason, r.Refused = s.Caller, x.closeReason(), x.result.failure.refused
}

func (s shared) key(*exchange) string { return s.Client.Name }

// claim keeps a client whose requests fail everywhere from using up the others'
// share of the retry budget.
func (s shared) claim() *balancer.Claim { return &s.Grant.Retries }

// outcome counts failures of one client once, until another client has one: a
// client may know a request that fails at every API server, such as one that
// crashes its handler, and must not open the breakers for everybody. Failures to
// connect, and a silence that a probe has found too, always count.
func (s shared) outcome(u *upstream.Upstream, v verdict) balancer.Outcome {
	switch v {
	case verdictLost, verdictTimeout, verdictUnavailable, verdictMismatched:
		if u.FailedAgain(&s.Client.Name) {
			return balancer.Neutral
		}
	}
	return v.breaker
}

func (s shared) failedLast(u *upstream.Upstream) bool { return u.FailedLast(s.Client.Name) }

func (s shared) credentials(*exchange) Credentials {
	if s.Grant.Caller {
		return s.own
	}
	return s.Grant.Credentials
}

// leaseAt returns the present lease, since the request may have been held. It is
// not sent to a cluster other than the one that issued it, nor in the clear: it
// would be left out there, and the request anonymous.
func (s shared) leaseAt(ctx context.Context, x *exchange, u *upstream.Upstream) (*auth.Lease, error) {
	lease, err := s.credentials(x).Lease(ctx)
	if err != nil {
		return nil, err
	}
	if b := lease.Bound(); b.Cluster == u.Cluster && b.Generation != u.Generation {
		return nil, misfitError{errGeneration}
	}
	if u.URL.Scheme == "http" && lease.Confidential() {
		return nil, errInTheClear
	}
	return lease, nil
}

func (shared) connections(x *exchange, u *upstream.Upstream) *upstream.Connections {
	return u.For(x.lease)
}

func (shared) base(_ *exchange, u *upstream.Upstream) string { return u.Path }

func (s shared) header(x *exchange, h http.Header, scheme string) (injected bool) {
	header.RebuildShared(h, x.r.Header, x.lease.Header(), header.SharedOptions{
		As:               s.As,
		PeerIP:           peerIP(x.r),
		DefaultUserAgent: x.cluster.UserAgent,
		SchemeHTTP:       scheme == "http",
		Upgrade:          x.protocol,
	})
	if asksRules(&s.Request) {
		askInJSON(h)
	}
	return true
}

func (s shared) reads(*exchange) bool { return asksAccess(&s.Request) || asksRules(&s.Request) }

// noCredential names neither the credential nor what its source says: the log
// has the cause, and the request's audit event the name.
func (shared) noCredential(x *exchange, err error) *failure {
	if errors.Is(err, errInTheClear) {
		a := answerCredential("a credential of this listener is not sent to an API server over plain HTTP" + lookUp(x.auditID))
		a.retryAfter = 0 // the same request would fail again
		return &failure{answer: a, cause: err, refused: RefusedCredential}
	}
	if ended := flight.Ended(x.r.Context()); ended != nil {
		return failureEnded(ended)
	}
	detail := "cannot obtain a credential of this listener" + lookUp(x.auditID)
	if x.tries.uncertain {
		return &failure{answer: answerBadGateway(detail), cause: err}
	}
	return &failure{answer: answerCredential(detail), cause: err, refused: RefusedCredential}
}

var errRefusedCredential = errors.New("the API server refuses the credential")

func (shared) speaks(x *exchange, protocol string) bool {
	return strings.EqualFold(protocol, x.protocol)
}

func (shared) noUpgrade(x *exchange, code int) { x.fail(failure{answer: answerNoUpgrade(code)}) }

// lookUp says how an operator finds the request.
func lookUp(auditID string) string {
	return " (look up Audit-Id " + auditID + " in kuberelay's audit log)"
}
