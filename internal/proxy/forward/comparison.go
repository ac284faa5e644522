package forward

import (
	"cmp"
	"net/http"
	"slices"
	"time"

	"github.com/kuberelay/kuberelay/balancer"
	"github.com/kuberelay/kuberelay/internal/proxy/steering"
	"github.com/kuberelay/kuberelay/proxy/upstream"
)

// A READY server may fail requests that the others serve, as when it cannot reach a webhook. The same error may
// also come from all servers, and only a comparison tells the two apart. There are two ways to compare:
//
//   - A failed read is sent to another server at once. If it succeeds there, it is "rescued" (rescue.go).
//   - The client's next request of the same kind is "steered" to another server, whose response is final.
//
// server_error.go says which errors are compared, [decideComparison] decides, and [steering.Table] remembers.
// This file connects them with the retry loop.

// ComparisonHooks connect the comparison of servers with the cluster's owner. Each may be nil.
type ComparisonHooks struct {
	// SameServer reports whether two upstreams are known to lead to one API server.
	SameServer func(a, b string) bool
	// Starting returns until when a request may wait for servers that a new process is still finding and
	// verifying, and a channel that is closed when that has progressed. The time is zero if there are none.
	Starting func(except string) (until time.Time, changed <-chan struct{})
	// Moved reports a move.
	Moved func(Move)
	// Failed reports a 5xx, a 429, a lost connection, a timeout or a lost hedge, whoever has caused it. It must
	// not block.
	Failed func(upstream string)
}

// Move says that a client has left a server that failed its request, for one that served it.
type Move struct {
	Client   string // empty if the listener does not tell clients apart
	From, To string
	Kind     string
	Code     int
	Message  string
}

// SetComparisonHooks must be called before the cluster's first request.
func SetComparisonHooks(c *Cluster, h ComparisonHooks) { c.comparisonHooks = h }

// Comparisons returns what a cluster remembers of its servers' errors.
func Comparisons(c *Cluster) *steering.Table { return &c.comparisons }

// comparison is the state of one run of the retry loop.
type comparison struct {
	steeredFrom string

	firstError balancer.Attempt[*upstream.Upstream] // the first attempt that got a [steering.ServerError]
	hasError   bool                                 // there is such an attempt
	counted    bool                                 // its breaker counts it even without a rescue
	resend     bool                                 // [steering.Actions.resend] for the latest attempt
	rescuing   bool                                 // the current attempt is that of [exchange.rescue]
}

// beginComparison finds the upstreams that the request should avoid.
func (x *exchange) beginComparison() {
	s := &x.retry
	s.avoid.add(refusesCredential, x.Cluster.serversRefusing(x.Sender.Credentials())...)
	known := x.Cluster.comparisons.Lookup(x.Account.Key, x.requestKind())
	s.avoid.add(failedKind, known.Failed...)
	switch failedAt := s.avoid.ids(failedRequest); {
	case len(failedAt) > 0 && (x.responseBegun() || !x.isRead()): // a resumed stream, or a repeated write
		s.avoid.add(steeredAway, failedAt...)
	case known.Steered != nil:
		s.avoid.add(steeredAway, known.Steered...)
	case known.Rescued != nil && !x.Cluster.Pool.HasSpareRetry(x.Account.Claim): // this read could not be rescued
		s.avoid.add(steeredAway, known.Rescued...)
	}
}

// steer replaces the balancer's choice if the request should avoid that upstream, and another is available.
func (s *retryState) steer(c *choice) {
	c.final = true // identical watches may be at such an upstream
	from := c.ID()
	refuses := s.avoid.has(from, refusesCredential)
	if !s.avoid.has(from, bySteering) {
		return
	}
	other := s.pickAlternative(from, bySteering)
	if !other.ok {
		return
	}
	c.release()
	if *c = other; refuses {
		s.moveWithCredential(from, other.ID())
	} else {
		s.steeredFrom = from
	}
}

// alternatives returns the other API servers that could take an upstream's place, the best first.
func (c *Cluster) alternatives(id string, r balancer.Request) []string {
	same := c.comparisonHooks.SameServer
	return slices.DeleteFunc(c.Pool.Alternatives(id, r), func(other string) bool { return same != nil && same(id, other) })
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

func (s *retryState) pickAlternative(id string, avoid avoidReason) choice {
	return s.Cluster.pickAlternative(id, s.balancerRequest(avoid))
}

// compareAttempt records the current attempt's error, if it has one that is compared.
func (x *exchange) compareAttempt() {
	x.retry.resend = false
	if e, ok := x.comparableError(); ok {
		x.noteError(e)
	}
}

func (x *exchange) noteError(e steering.ServerError) {
	s, at := &x.retry, &x.at
	if s.avoid.add(failedRequest, at.ID()); x.responseBegun() && at.tunnel == nil {
		return // package resume has its own search for a server
	}
	if !s.hasError {
		repeated := x.Account.Client != nil && at.Value().FailedLast(*x.Account.Client)
		s.firstError, s.hasError, s.counted = at.Attempt, true, at.outcome.breaker == balancer.Failure && !repeated
	}
	resendable := failedAdmission(e) // only [Write.RepeatAfterWebhookError] sends it
	if x.isRead() {
		resendable = at.latency <= rescueTimeout && at.outcome != outcomeColdCache && x.Body.empty()
	}
	do := x.applyEvent(steering.Input{
		Event: steering.EventError, Err: e, Resendable: resendable && firstValue(at.resp.Header, "Retry-After") == "",
		Others: x.Cluster.alternatives(at.ID(), balancer.Request{Tried: s.avoid.ids(refusesCredential), Claim: x.Account.Claim}),
	})
	s.resend = do.Resend
	s.avoid.forget(failedKind)
	s.avoid.add(failedKind, do.Failed...)
}

func (x *exchange) applyEvent(in steering.Input) steering.Actions {
	in.Upstream, in.Now, in.Steered, in.Sticky = x.at.ID(), time.Now(), x.retry.steeredFrom != "", x.sticky()
	return x.Cluster.comparisons.Apply(x.Account.Key, x.requestKind(), in)
}

// succeeded reports whether the attempt has a response that is not an error.
func (a *attempt) succeeded() bool {
	return a.err == nil && (a.resp.StatusCode < http.StatusMultipleChoices || a.resp.StatusCode == http.StatusNotModified)
}

// endComparison records the result of the request's last attempt.
func (x *exchange) endComparison() {
	switch succeeded := x.at.succeeded(); {
	case succeeded && x.responseBegun():
		x.retry.avoid.forget(failedRequest, x.at.ID())
	case x.responseBegun(), succeeded && x.isWebSocketExec():
	case succeeded:
		x.noteSuccess()
	case x.retry.hasError:
		x.applyEvent(steering.Input{Event: steering.EventNotRescued})
	case x.retry.steeredFrom != "":
		x.applyEvent(steering.Input{Event: steering.EventSteeredInVain, ClientError: x.at.err == nil && clientError(x.at.resp)})
	}
}

// isWebSocketExec reports whether the request's 101 does not show that it has succeeded: see [kubeletError].
func (r *Request) isWebSocketExec() bool {
	return (r.Target.Subresource == "exec" || r.Target.Subresource == "attach") && r.WebSocket()
}

// endExecComparison is endComparison for such a request, after its tunnel has ended.
func (x *exchange) endExecComparison() {
	switch {
	case x.at.tunnel == nil || !x.isWebSocketExec() || !x.comparable() || x.Cluster.Hosts.Is(x.at.ID()):
	case x.at.tunnelError != nil:
		x.noteError(*x.at.tunnelError)
		x.applyEvent(steering.Input{Event: steering.EventNotRescued})
	case x.Result.Bytes >= int64(execStatusLen):
		x.noteSuccess()
	}
}

func (x *exchange) noteSuccess() {
	s := &x.retry
	if !s.hasError && s.steeredFrom == "" && !s.avoid.has(x.Result.Upstream, failedKind) {
		return // the fast path: decideComparison would change nothing
	}
	do := x.applyEvent(steering.Input{Event: steering.EventSuccess, Rescued: s.hasError})
	from := s.steeredFrom
	if s.hasError {
		from = cmp.Or(from, s.firstError.ID())
	}
	if do.Move {
		x.move(from, x.at.ID(), do.Err)
	}
	// A tenant can make custom resources, aggregated APIs and kubelets fail, and must not open a breaker.
	if do.Rescued && x.isBuiltin() && !x.Target.ReachesBeyond() {
		x.countRescue(do.Err)
	}
}

// countRescue reports a rescued read to the breaker of the server that has failed it.
func (x *exchange) countRescue(e steering.ServerError) {
	pool, first := x.Cluster.Pool, x.retry.firstError
	if !x.retry.counted {
		failed := pool.Again(first, x.Kind)
		failed.Report(balancer.Failure)
		failed.Done()
	}
	if state, _ := pool.Breaker(first.ID()); state == balancer.BreakerOpen {
		x.Cluster.comparisons.BreakerOpened(first.ID(), x.requestKind(), e, time.Now())
	}
}

// move binds the client to another upstream, and reports that. It does nothing if the client has already left.
func (r *Request) move(from, to string, e steering.ServerError) {
	moved := !r.sticky() || r.Cluster.Pool.Rebind(r.Account.Key, from, to)
	if f := r.Cluster.comparisonHooks.Moved; moved && f != nil {
		f(Move{r.Account.name(), from, to, r.requestKind().String(), e.Code, e.Message})
	}
}

func (r *Request) requestKind() steering.Kind {
	t := &r.Target
	if !t.IsResource || t.ReachesBeyond() {
		return steering.Kind{Path: r.Path}
	}
	return steering.Kind{
		Verb: t.Verb, Group: t.Group, Version: t.Version, Resource: t.Resource, Subresource: t.Subresource, Namespace: t.Namespace,
	}
}
