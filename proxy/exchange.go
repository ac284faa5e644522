package proxy

import (
	"context"
	"net/http"
	"sync"
	"time"

	"github.com/kuberelay/kuberelay/auth"
	"github.com/kuberelay/kuberelay/balancer"
	"github.com/kuberelay/kuberelay/internal/http/h1"
	"github.com/kuberelay/kuberelay/proxy/flight"
	"github.com/kuberelay/kuberelay/proxy/replay"
	"github.com/kuberelay/kuberelay/proxy/target"
	"github.com/kuberelay/kuberelay/proxy/upstream"
)

// exchange is one request of a client with all its attempts. forward.go takes it
// from its credential to its answer.
type exchange struct {
	ask
	h       *Handler
	cluster *Cluster
	mode    mode
	w       http.ResponseWriter
	flight  flight.Flight[*Caller]

	lease  *auth.Lease
	out    outgoing
	upload upload
	tries  tries
	at     attempt // the latest one
	result result
	follow follower // nil: a stream ends with its API server
	twins  twins
	spans  spans
	record Record // complete at the end

	waiting   *body  // a watch that has nothing to pass on at present: see [park]
	release   func() // of the gates
	unblocked func() // what [mode.unblock] has returned
}

// exchanges saves allocations that cost 5 % of a short request's CPU
// (BenchmarkForward). Nothing that may run after [exchange.end] has a reference to
// its exchange.
var exchanges = sync.Pool{New: func() any { return new(exchange) }}

// ask is what a client asks for. It does not change.
type ask struct {
	r                *http.Request
	start            time.Time
	auditID          string
	decoded, escaped string // path after the prefix
	target           target.Target
	kind             balancer.Kind
	protocol         string // that the client wants to switch to, and may; "": no upgrade
	longRunning      bool   // the answer may take as long as it likes
	mayIgnoreDryRun  bool
}

// outgoing is the request in the form in which it goes upstream.
type outgoing struct {
	request  h1.Request
	query    string // with its question mark
	scheme   string // for which request.Header was built; "": it has to be built again
	base     string // path of the upstream's URL, which clients do not see
	injected bool   // the lease's credential is in the header, not the client's own
}

// upload is the body of the client's request. It may still be arriving when the
// answer is there.
type upload struct {
	w    http.ResponseWriter
	r    *http.Request
	body *replay.Body // nil: none, or it was short and is in outgoing
}

// rewindable reports whether another attempt can send the whole body.
func (u *upload) rewindable() bool { return u.body == nil || u.body.Rewindable() }

// tries is how the search for an answer stands: see [exchange.reach].
type tries struct {
	since     time.Time
	tried     []string // upstreams that are not chosen again
	buffer    [4]string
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

// result is what the client has got.
type result struct {
	code     int                // 0: the client left before the answer
	failure  failure            // the answer is kuberelay's; zero: it is the upstream's
	bytes    int64              // of the upstream's body, or of a tunnel to the client
	streamed bool               // the body, or a tunnel, has begun
	brokenBy error              // who or what ended the body or the tunnel early; nil: nobody
	closedBy flight.CloseReason // the side that ended a tunnel
	former   []string           // the latest upstreams that a stream had before the present one
	origin   string             // of those
}

// err is why the client has not got an upstream's whole answer.
func (r *result) err() error {
	if r.brokenBy != nil {
		return r.brokenBy
	}
	return r.failure.cause
}

// newAsk reads what a client asks for. t is what the path asks of the API.
func newAsk(c *Cluster, r *http.Request, t target.Target, decoded, escaped string, start time.Time) ask {
	a := ask{r: r, start: start, decoded: decoded, escaped: escaped, target: t}
	a.kind, a.longRunning = t.Kind(r.Method, r.URL.RawQuery, false), t.LongRunning()
	a.mayIgnoreDryRun = mayIgnoreDryRun(c, r, t)
	// A protocol is switched only at an endpoint that uses one. Any of an aggregated API
	// may: KubeVirt's console and vnc do.
	if protocol := upgradeProtocol(r); protocol != "" && (t.Upgradable() || !c.own(t)) {
		a.upgradeTo(protocol)
	}
	return a
}

// upgradeTo lets the client switch to a protocol.
func (a *ask) upgradeTo(protocol string) {
	a.protocol, a.kind, a.longRunning = protocol, balancer.Upgrade, true
}

// mayIgnoreDryRun reports whether a write may take effect in spite of dryRun=All in its query.
// An aggregated API may not know the parameter, and the API server ignores the query of a
// DELETE with a body.
//
// Source: k8s.io/apiserver, pkg/endpoints/handlers/delete.go.
func mayIgnoreDryRun(c *Cluster, r *http.Request, t target.Target) bool {
	return r.Method != http.MethodGet && (r.Method == http.MethodDelete && r.ContentLength != 0 || !c.own(t))
}

// streamKind is the label under which a stream is counted; "" for a short request.
func (a *ask) streamKind() string {
	switch {
	case a.protocol != "":
		return "upgrade"
	case a.target.Verb == "watch":
		return "watch"
	case a.kind == balancer.Watch:
		return "log"
	}
	return ""
}

// safe reports whether the request may be processed twice.
func (a *ask) safe() bool {
	query := a.r.URL.RawQuery
	if a.mayIgnoreDryRun {
		query = ""
	}
	return a.protocol == "" && a.target.Safe(a.r.Method, query)
}

func newExchange(h *Handler, cluster *Cluster, m mode, w http.ResponseWriter, a ask) *exchange {
	x := exchanges.Get().(*exchange)
	x.h, x.cluster, x.mode, x.w, x.ask = h, cluster, m, w, a
	x.upload.w, x.upload.r = w, a.r
	if a.r.URL.RawQuery != "" || a.r.URL.ForceQuery {
		x.out.query = "?" + a.r.URL.RawQuery
	}
	if x.follow = newFollower(cluster, &x.ask); x.follow != nil {
		if query, ok := x.follow.Query(a.start); ok {
			x.out.query = "?" + query
		}
	}
	return x
}
