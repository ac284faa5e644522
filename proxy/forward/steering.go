package forward

import (
	"net/http"
	"slices"

	"github.com/kuberelay/kuberelay/balancer"
	"github.com/kuberelay/kuberelay/proxy/steering"
	"github.com/kuberelay/kuberelay/proxy/upstream"
)

// This file connects the retry loop with package steering. server_error.go says which errors are compared.

// steeringState is what one run of the retry loop remembers of server errors.
type steeringState struct {
	first        balancer.Attempt[*upstream.Upstream] // the first choice that has got a server error, or was replaced
	compared     bool                                 // there is such a choice
	counted      bool                                 // its breaker counts the error even without a rescue
	steeredFrom  string
	otherVersion bool // the request was sent to another Kubernetes version
	resend       bool // the latest attempt's error allows a rescue, or the repeat of a write
	rescuing     bool // the current attempt is that of [exchange.rescue]
}

func (r *Request) steeringRequest() steering.Request {
	t := &r.Target
	s := steering.Request{Client: r.Account.Key}
	if !t.IsResource {
		s.Kind.Path = r.Path
		return s
	}
	s.Kind = steering.Kind{Verb: t.Verb, Group: t.Group, Version: t.Version, Resource: t.Resource, Subresource: t.Subresource}
	s.Scope.Namespace = t.Namespace
	if t.ReachesBeyond() {
		s.Kind.Verb = "get" // an exec is a GET over WebSocket, and a POST over SPDY
		s.Scope.Pod = r.Path
	}
	return s
}

// beginSteering finds the upstreams that the request should avoid.
func (x *exchange) beginSteering() {
	x.retry.avoid.add(refusesCredential, x.Cluster.serversRefusing(x.Sender.Credentials())...)
	x.avoidFailures()
}

func (x *exchange) avoidFailures() {
	r := x.steeringRequest()
	avoid := &x.retry.avoid
	avoid.forget(failedKind | failedScope)
	for _, f := range x.Cluster.Steering.Failed(r) {
		avoid.add(failedKind, f.Upstream)
		if f.Scope == r.Scope {
			avoid.add(failedScope, f.Upstream)
		}
	}
}

// steer replaces the balancer's choice if the request should avoid that upstream, and another is available.
func (s *retryState) steer(c *choice) {
	var other choice
	switch from := c.ID(); {
	case s.avoid.has(from, refusesCredential):
		if other = s.Cluster.pickAlternative(from, s.balancerRequest(afterRefusal)); other.ok {
			s.moveWithCredential(from, other.ID())
		}
	case s.avoid.has(from, failedRequest), // a resumed stream, or a repeated write
		s.avoid.has(from, failedKind) && s.Cluster.Steering.Steer(s.steeringRequest(), steering.Choice{
			Upstream: from, Write: !s.isRead(), CanRescue: !s.isRead() || s.Cluster.Pool.HasSpareRetry(s.Account.Claim),
		}):
		if other = s.pickAlternative(from); other.ok {
			s.steeredFrom = from
			s.setFirst(c.Attempt, false)
		}
	}
	if other.ok {
		c.release()
		*c = other
	}
}

func (s *steeringState) setFirst(a balancer.Attempt[*upstream.Upstream], counted bool) {
	if !s.compared {
		s.first = a
		s.compared = true
		s.counted = counted
	}
}

// alternatives returns the other API servers that could take an upstream's place, the best first.
func (c *Cluster) alternatives(id string, r balancer.Request) []string {
	return slices.DeleteFunc(c.Pool.Alternatives(id, r), func(other string) bool { return c.Upstreams.SameServer(id, other) })
}

// pickAlternative begins an attempt at the best of [Cluster.alternatives].
func (c *Cluster) pickAlternative(id string, r balancer.Request) choice {
	for _, other := range c.alternatives(id, r) {
		if a, ok := c.Pool.PickMember(other, r); ok {
			return choice{Attempt: a, ok: true, final: true}
		}
	}
	return choice{}
}

// pickAlternative chooses a server that has failed neither the request nor its kind. For an upstream that has
// failed in the request's own scope, one that has only failed in others will do too.
func (s *retryState) pickAlternative(id string) (c choice) {
	for _, anyVersion := range []bool{false, true} {
		for _, avoid := range []avoidReason{bySteering, bySteering &^ failedKind} {
			if anyVersion && !s.goesToKubelet() {
				continue
			}
			if !s.avoid.has(id, avoid) {
				continue
			}
			r := s.balancerRequest(avoid)
			r.AnyVersion = anyVersion
			if c = s.Cluster.pickAlternative(id, r); c.ok {
				s.otherVersion = s.otherVersion || anyVersion
				return c
			}
		}
	}
	return c
}

// goesToKubelet reports whether the request is for a log, exec, attach or port-forward. Only these may use another
// Kubernetes version, because an older one drops an object's new fields without an error.
func (r *Request) goesToKubelet() bool {
	return r.Target.Group == "" && r.Target.Resource == "pods" && r.Target.ReachesBeyond() && r.comparable()
}

// compareAttempt records the current attempt's error, if it has one that is compared.
func (x *exchange) compareAttempt() {
	x.retry.resend = false
	if e, ok := x.comparableError(); ok {
		x.noteError(e)
	}
}

func (x *exchange) noteError(e steering.ServerError) {
	s := &x.retry
	a := &x.attempt
	s.avoid.add(failedRequest, a.ID())
	if x.responseBegun && a.tunnel == nil {
		return // package resume has its own search for a server
	}
	repeated := x.Account.Client != nil && a.Value().FailedLast(*x.Account.Client)
	s.setFirst(a.Attempt, a.outcome.breaker == balancer.Failure && !repeated)
	resendable := failedAdmission(e) // only [Write.RepeatAfterWebhookError] sends it
	if x.isRead() {
		resendable = a.latency <= rescueTimeout && a.outcome != outcomeColdCache && x.Body.empty()
	}
	others := balancer.Request{Tried: s.avoid.ids(refusesCredential), Claim: x.Account.Claim, AnyVersion: x.goesToKubelet()}
	failure := steering.Failure{Upstream: a.ID(), Err: e}
	if !x.isRead() && !failedAdmission(e) {
		failure.Object = x.Path
	}
	compare := x.Cluster.Steering.AddError(x.steeringRequest(), failure, x.Cluster.alternatives(a.ID(), others))
	s.resend = compare && resendable && firstValue(a.resp.Header, "Retry-After") == ""
	x.avoidFailures()
}

// succeeded reports whether the attempt has a response that is not an error.
func (a *attempt) succeeded() bool {
	return a.err == nil && (a.resp.StatusCode < http.StatusMultipleChoices || a.resp.StatusCode == http.StatusNotModified)
}

// endSteering records the result of the request's last attempt.
func (x *exchange) endSteering() {
	succeeded := x.attempt.succeeded()
	if x.responseBegun {
		if succeeded {
			x.retry.avoid.forget(failedRequest, x.attempt.ID())
		}
		return
	}
	if succeeded && x.isWebSocketExec() {
		return // endExecSteering records the result
	}
	x.noteResult(succeeded, x.attempt.err == nil && clientError(x.attempt.resp))
}

// isWebSocketExec reports whether the request's 101 does not show that it has succeeded: see [execError].
func (r *Request) isWebSocketExec() bool {
	return r.isExec() && r.WebSocket()
}

// endExecSteering is endSteering for such a request, after its tunnel has ended.
func (x *exchange) endExecSteering() {
	if x.attempt.tunnel == nil || !x.isWebSocketExec() || !x.comparable() || x.Cluster.Hosts.Is(x.attempt.ID()) {
		return
	}
	switch {
	case x.attempt.tunnelError != nil:
		if kubeletFailure().MatchString(x.attempt.tunnelError.Message) {
			x.noteError(*x.attempt.tunnelError)
		}
		x.noteResult(false, true)
	case x.Result.Bytes >= int64(execStatusLen):
		x.noteResult(true, false)
	}
}

// noteResult passes a [steering.Result] on, and applies what follows from it.
func (x *exchange) noteResult(succeeded, refused bool) {
	s := &x.retry
	if !s.compared && !s.avoid.has(x.Result.Upstream, failedKind) {
		return // the fast path: nothing would change
	}
	r := steering.Result{
		Upstream: x.attempt.ID(), Path: x.Path, Succeeded: succeeded, Refused: refused, FailedAt: s.avoid.ids(failedRequest),
		SteeredFrom: s.steeredFrom, Sticky: x.sticky(), OtherVersion: s.otherVersion,
	}
	if s.compared {
		r.First = s.first.ID()
	}
	x.applyActions(r, x.Cluster.Steering.End(x.steeringRequest(), r))
}
