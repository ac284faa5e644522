package forward

import (
	"context"
	"net/http"
	"sync"
	"time"

	"github.com/kuberelay/kuberelay/balancer"
	"github.com/kuberelay/kuberelay/internal/hosts"
	"github.com/kuberelay/kuberelay/internal/http/h1"
	"github.com/kuberelay/kuberelay/internal/proxy/answer"
	"github.com/kuberelay/kuberelay/internal/run/guard"
	"github.com/kuberelay/kuberelay/proxy/upstream"
)

// exchange is one request of a client with all its attempts.
type exchange struct {
	*Request
	out    outgoing
	tries  tries
	at     attempt // the latest one
	shared sharedWatch
	origin string // of the upstream that a stream had before; see [upstream.Options.Origin]

	repeating bool // during [Source.Repeat]
}

// exchanges saves allocations that cost 5 % of a short request's CPU
// (BenchmarkForward). Nothing that may run after [exchange.end] has a reference to
// its exchange.
var exchanges = sync.Pool{New: func() any { return new(exchange) }}

// timeouts end attempts that take too long.
var timeouts = guard.At("attempt timeout")

// outgoing is the request in the form in which it goes upstream.
type outgoing struct {
	request  h1.Request
	query    string        // with its question mark
	scheme   string        // for which request.Header was built; "": it has to be built again
	base     string        // path of the upstream's URL, which clients do not see
	injected bool          // the lease's credential is in the header, not the client's own
	attempt  hosts.Attempt // what the header says to another kuberelay host
}

// tries is how the search for an answer stands: see [exchange.reach].
type tries struct {
	since     time.Time
	tried     []string // upstreams that are not chosen again
	buffer    [4]string
	home      string    // the upstream for which others stand in; "": none. See stand_in.go
	stayed    bool      // the request was sent again to the upstream at which it had failed
	charged   int       // retries that count
	moves     int       // away from silent upstreams
	renewed   bool      // a refused credential was replaced
	uncertain bool      // an attempt may have been processed
	holdTill  time.Time // zero: the request was not held yet
}

// attempt is the request at one upstream.
type attempt struct {
	balancer.Attempt[*upstream.Upstream]
	open    bool // it has begun and is not over
	ctx     context.Context
	cancel  context.CancelCauseFunc
	sent    time.Time
	resp    *http.Response // nil: none came
	tunnel  h1.Upgraded    // nil: protocols were not switched
	err     error          // why no response came
	headers time.Duration  // from sending to response headers; below 0: none came
	verdict verdict
}

// discard ends an attempt whose response the client does not get. The outcome is
// for the circuit breaker.
func (a *attempt) discard(o balancer.Outcome) {
	a.Report(o)
	discard(a.resp)
}

// prepare fills in the request for an attempt at an upstream.
func (x *exchange) prepare(u *upstream.Upstream) {
	out := &x.out
	if out.scheme != u.URL.Scheme {
		header := make(http.Header, len(x.HTTP.Header)+5) // an attempt that was left behind may still read the other
		out.injected = x.Sender.Header(header, u.URL.Scheme)
		header[answer.AuditIDHeader] = []string{x.AuditID}
		x.Cluster.Mark.Add(header, x.HTTP.Header)
		if x.Resumable {
			delete(header, "Accept-Encoding") // frames are read here, and may come from several API servers
		}
		out.scheme, out.request.Header = u.URL.Scheme, header
	}
	announceAttempt(x, u)
	out.base = x.serverPath(u)
	out.request.Method = x.HTTP.Method
	out.request.Payload = x.Body.Payload
	out.request.Target = out.base + x.EscapedPath + out.query
	out.request.Host = u.URL.Host
	out.request.Echo = answer.AuditIDHeader
	out.request.EchoChosen = firstValue(x.HTTP.Header, answer.AuditIDHeader) == x.AuditID
	if x.LongRunning {
		out.request.HeaderTimeout = -1
	} else if asked := clientTimeout(x); asked > usualTimeout {
		out.request.HeaderTimeout = asked + asked/8 // so that the API server's own 504 comes first
	}
	out.request.Impatient = asked(x).Others
	if x.Protocol == "" {
		out.request.Interim = x.interim
	}
	if x.Body.stream != nil {
		out.request.Body = x.Body.stream.Reader()
		out.request.ContentLength = x.HTTP.ContentLength
	}
}

// sharesHTTP2 reports whether the request goes over an HTTP/2 connection with
// others. A watch under the client's own credential does not: the API server
// closes such a connection after a 401.
func (x *exchange) sharesHTTP2() bool {
	return x.Target.Verb == "watch" && x.out.injected && x.HTTP.Method == http.MethodGet &&
		x.Body.empty()
}
