package forward

import (
	"cmp"
	"context"
	"errors"
	"net"

	"github.com/kuberelay/kuberelay/internal/http/httpclient"
	"github.com/kuberelay/kuberelay/internal/net/neterr"
	"github.com/kuberelay/kuberelay/proxy/flight"
	"github.com/kuberelay/kuberelay/proxy/localreply"
	"github.com/kuberelay/kuberelay/proxy/upstream"
)

// ErrNoUpstream is the cause of a failure for which no upstream could be tried.
var ErrNoUpstream = errors.New("all are down")

// finalFailure returns the failure of a request whose last attempt has no response that the client
// may get. It returns nil if there is such a response.
func (x *exchange) finalFailure() *Failure {
	o := x.attempt.outcome
	err := x.attempt.err
	var refused *Failure
	switch {
	case x.retry.rejectedBySecondary(&x.attempt): // 503, after which clients retry a read
		refused = &Failure{Answer: noUpstream(x.Cluster.Upstreams.Outage(nil), errRejectedBySecondary.Error()), Cause: errRejectedBySecondary}
	case o == outcomeUnauthorized:
		refused = x.Sender.RefusedCredential()
	case err == nil:
		if sender := x.deniedImpersonator(x.attempt.resp); sender != nil {
			x.Cluster.Health.Failed(x.attempt.ID()) // a server whose authorizer is broken forbids every impersonation
			refused = sender.ForbiddenImpersonation(peekBody(x.attempt.resp))
		}
	}
	if err == nil && refused == nil {
		return nil
	}
	x.discardAttempt()
	ended := flight.Ended(x.HTTP.Context())
	switch {
	case refused != nil:
		return refused
	case ended != nil: // even if the attempt failed first: ending the request prevented a retry
		// A 401 or 403 would wrongly tell the client that its write had no effect.
		if !x.safe() && !unsent(err) && o.retry != retryAll {
			return &Failure{Answer: localreply.BadGateway(ended.Error()), Cause: ended}
		}
		return FailureEnded(ended)
	case o == outcomeCancelled && x.HTTP.Context().Err() != nil:
		return &Failure{Cause: err} // the client left
	case o == outcomeCancelled:
		return &Failure{Answer: localreply.BadGateway(context.Cause(x.attempt.ctx).Error()), Cause: err}
	case o == outcomeBadRequest:
		return &Failure{Answer: localreply.BadRequest(badRequest(err)), Cause: err}
	case o == outcomeNoGrant:
		return &Failure{Answer: localreply.Cluster(""), Cause: err} // as a host would respond
	case o.retry == retryAll && !x.retry.maybeProcessed:
		return x.Cluster.unavailable(err)
	case o == outcomeTimeout, o == outcomeAbandoned:
		return lostFailure(localreply.Timeout(err.Error()), err)
	}
	return lostFailure(localreply.BadGateway(err.Error()), err)
}

// lostFailure returns the failure of a request that may have been processed. It tells a proxy in front of this
// host whether the request was sent and got no response headers.
func lostFailure(a localreply.Status, cause error) *Failure {
	if sent, ok := errors.AsType[*httpclient.Error](cause); ok && !errors.Is(cause, httpclient.ErrRequestBody) {
		a.Unanswered = sent.Phase == httpclient.PhaseWrite || sent.Phase == httpclient.PhaseHeader
	}
	return &Failure{Answer: a, Cause: cause}
}

// badRequest returns the text of an error about the request, without the upstream's address.
func badRequest(err error) string {
	if sent, ok := errors.AsType[*httpclient.Error](err); ok {
		err = sent.Err
	}
	return err.Error()
}

// noUpstreamFailure returns the failure of a request that found no upstream in time.
func (x *exchange) noUpstreamFailure() *Failure {
	if ended := flight.Ended(x.HTTP.Context()); ended != nil {
		return FailureEnded(ended)
	}
	lastErr := cmp.Or(x.retry.lastErr, ErrNoUpstream)
	if x.retry.maybeProcessed {
		return lostFailure(localreply.BadGateway(lastErr.Error()), lastErr)
	}
	return x.Cluster.unavailable(lastErr)
}

// unavailable returns the failure of a request that no upstream has processed. cause is the error of
// its last attempt, or [ErrNoUpstream].
//
// After Retry-After, kubectl retries ten times before it prints anything. That is long enough for a
// single server to restart. In any other outage it only delays the error, so the header is omitted.
func (c *Cluster) unavailable(cause error) *Failure {
	outage := c.outage(cause)
	a := noUpstream(outage, unavailableMessage(cause, outage))
	if !outage.Retry || neterr.IsTimeout(cause) || neterr.IsCertificate(cause) || errors.As(cause, new(*net.DNSError)) {
		a.RetryAfter = 0
	}
	return &Failure{Answer: a, Cause: cause}
}

// noUpstream returns the response to a request for which no upstream can be used.
func noUpstream(o upstream.Outage, detail string) localreply.Status {
	if o.Hosts {
		return localreply.NoHost(detail)
	}
	return localreply.NoUpstream(detail)
}

// unavailableMessage joins a request's own error and the upstreams' health states, which may be older.
// It omits the error if the states name the same cause.
func unavailableMessage(cause error, o upstream.Outage) string {
	text := cause.Error()
	if lookup, ok := errors.AsType[*net.DNSError](cause); ok {
		text = lookup.Error()
	} else if sent, ok := errors.AsType[*httpclient.Error](cause); ok && sent.Timeout() {
		text = sent.Addr + ", " + sent.Phase.String() + ": i/o timeout" // as kubectl words it
	}
	switch {
	case o.States == "":
		return text
	case errors.Is(cause, ErrNoUpstream), o.NamesCause:
		return o.States
	case errors.As(cause, new(httpclient.DeclinedError)): // the states have the cause of that
		return o.States + "; " + text
	}
	return text + "; " + o.States
}
