package forward

import (
	"context"
	"errors"
	"net/http"
	"sync"
	"time"

	"github.com/kuberelay/kuberelay/auth"
	"github.com/kuberelay/kuberelay/balancer"
	"github.com/kuberelay/kuberelay/internal/hosts"
	"github.com/kuberelay/kuberelay/internal/http/httpclient"
	"github.com/kuberelay/kuberelay/internal/run/guard"
	"github.com/kuberelay/kuberelay/proxy/localreply"
	"github.com/kuberelay/kuberelay/proxy/steering"
	"github.com/kuberelay/kuberelay/proxy/target"
	"github.com/kuberelay/kuberelay/proxy/upstream"
)

// exchange is one request of a client with all its attempts.
type exchange struct {
	*Request
	out     outgoing
	retry   retryState
	attempt attempt // the latest one
	shared  sharedWatch
	origin  string       // the [upstream.Options.Origin] of the upstream at which a stream began
	stream  hosts.Stream // identifies the stream to a kuberelay host
	heads   *logHeads    // see [Source.PrefetchHeads]; usually nil
}

// exchanges saves allocations that cost 5 % of a short request's CPU (BenchmarkForward). Code that
// may run after [exchange.end] must not hold a reference to the exchange.
var exchanges = sync.Pool{New: func() any { return new(exchange) }}

// timeoutGuard guards the timers that end attempts that take too long.
var timeoutGuard = guard.At("attempt timeout")

// outgoing is the request in the form in which it goes upstream.
type outgoing struct {
	request     httpclient.Request
	query       string        // includes the question mark
	scheme      string        // the scheme for which request.Header was built
	base        string        // the path of the upstream's URL, which clients do not see
	headerValid bool          // request.Header has been built, and the lease and the body are still the same
	injected    bool          // the header has the lease's credential, not one that the client sent
	addsGzip    bool          // see [Request.addsGzip]
	attempt     hosts.Attempt // what the header announces to another kuberelay host
}

// attempt is one try of the request at one upstream.
type attempt struct {
	balancer.Attempt[*upstream.Upstream]
	open     bool // the attempt has begun and has not ended
	fallback bool // see [retryState.pickFallback]
	ctx      context.Context
	cancel   context.CancelCauseFunc
	sent     time.Time
	resp     *http.Response      // nil if no response arrived
	tunnel   httpclient.Upgraded // nil unless protocols were switched
	err      error               // why no response arrived
	latency  time.Duration       // the time from sending to the response headers; negative if none arrived
	outcome  outcome

	serverError     steering.ServerError // see [attempt.readServerError]
	serverErrorRead bool
	tunnelError     *steering.ServerError // see [execError]
}

// breakerOutcome returns what the circuit breaker counts for the attempt.
func (a *attempt) breakerOutcome(of Account) balancer.Outcome {
	if _, declined := errors.AsType[httpclient.DeclinedError](a.err); declined { // as for a server that awaits verification
		return balancer.Neutral
	}
	return of.breakerOutcome(a.Value(), a.outcome)
}

// discard ends an attempt whose response the client does not get, and reports the outcome to the
// circuit breaker.
func (a *attempt) discard(o balancer.Outcome) {
	a.Report(o)
	discard(a.resp)
}

// discardAttempt is [attempt.discard] for the current attempt, with that attempt's own outcome.
func (x *exchange) discardAttempt() { x.attempt.discard(x.attempt.breakerOutcome(x.Account)) }

// setLease replaces the credential for the following attempts.
func (x *exchange) setLease(lease *auth.Lease) {
	x.Lease = lease
	x.out.headerValid = false
}

// prepareHeader builds the header that goes to an upstream, unless the previous one is still valid.
func (x *exchange) prepareHeader(u *upstream.Upstream) {
	out := &x.out
	if !out.headerValid || out.scheme != u.URL.Scheme {
		// A new map, because an abandoned attempt may still read the old one.
		header := make(http.Header, len(x.HTTP.Header)+5)
		out.injected = x.Sender.Header(header, u.URL.Scheme)
		header[localreply.AuditIDHeader] = []string{x.AuditID}
		x.Cluster.Mark.Add(header, x.HTTP.Header)
		if x.Resumable {
			limitEncoding(header, out.query)
		}
		if out.addsGzip {
			header["Accept-Encoding"] = onlyGzip
		}
		out.scheme = u.URL.Scheme
		out.request.Header = header
		out.headerValid = true
	}
}

// prepare fills in the request for an attempt at an upstream.
func (x *exchange) prepare(u *upstream.Upstream) {
	out := &x.out
	x.prepareHeader(u)
	x.announceAttempt(u)
	out.base = x.serverPath(u)
	out.request.Method = x.HTTP.Method
	out.request.Payload = x.Body.Payload
	out.request.Target = out.base + x.EscapedPath + out.query
	out.request.Host = u.URL.Host
	out.request.Echo = localreply.AuditIDHeader
	out.request.EchoChosen = firstValue(x.HTTP.Header, localreply.AuditIDHeader) == x.AuditID
	if x.LongRunning {
		out.request.HeaderTimeout = -1
	} else if asked := x.clientTimeout(); asked > defaultServerTimeout {
		out.request.HeaderTimeout = asked + asked/8 // so that the API server's own 504 comes first
	}
	out.request.FailFast = x.downstreamAttempt().Others
	out.request.Shareable = out.injected && !x.expectsRefusal(u)
	out.request.Movable = x.Target.Verb == "watch" && !x.MayBeAggregated()
	out.request.Client = x.Account.Key
	out.request.Write = !x.safe()
	if x.followsLostWrite() { // behind a load balancer, an open connection may lead to the server that has failed
		out.request.Write = true
		out.request.Fresh = true
		out.request.Close = true
	}
	out.request.Bulk = x.isBulk()
	out.request.MultiClient = x.Account.Client != nil
	if x.Protocol == "" {
		out.request.Interim = x.interim
	}
	if x.Body.buffered != nil {
		out.request.Payload = x.Body.buffered
	} else if x.Body.stream != nil {
		out.request.Body = x.Body.stream.Reader()
		out.request.ContentLength = x.HTTP.ContentLength
	}
}

// sharesHTTP2 reports whether the request is a watch or a followed log that shares an HTTP/2
// connection with others. One that carries the client's own or a refused credential does not, because the
// API server closes the whole connection after a 401.
func (x *exchange) sharesHTTP2() bool {
	return x.Kind == balancer.Watch && x.out.request.Shareable && x.HTTP.Method == http.MethodGet && x.Body.empty()
}

// isBulk reports whether the response may be large enough to delay others on the HTTP/2 connection. A list
// counts only on a shared listener, because kubectl proxy's one client waits behind its own lists too.
func (r *Request) isBulk() bool {
	switch {
	case r.LongRunning:
		return true
	case r.Account.Client == nil:
		return false
	case r.Target.Verb != "list":
		return r.Path == "/openapi/v2" || r.Path == "/metrics"
	}
	// The watch cache ignores the limit of a list at resourceVersion 0.
	version, _ := target.Query(r.HTTP.URL.RawQuery, "resourceVersion")
	return version == "0" || !isShortList(r.HTTP.URL.RawQuery)
}

// wouldChangeCluster reports whether u belongs to another cluster than the one that began the
// response, or that got the lost write.
func (x *exchange) wouldChangeCluster(u *upstream.Upstream) bool {
	if x.responseBegun && u.Origin != x.origin {
		return true
	}
	return x.followsLostWrite() && u.Origin != x.lostWrite.origin
}

// endAttempt ends the current attempt, if there is one.
func (x *exchange) endAttempt() {
	if !x.attempt.open {
		return
	}
	x.attempt.open = false
	if x.Tracer != nil {
		x.Tracer.Left()
	}
	x.attempt.Done()
	x.Flight.Idle()
	x.attempt.cancel(nil)
}
