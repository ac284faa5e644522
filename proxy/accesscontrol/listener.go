package accesscontrol

import (
	"net"
	"net/http"
	"sync/atomic"

	"github.com/kuberelay/kuberelay/internal/run/logthrottle"
	"github.com/kuberelay/kuberelay/proxy/filter"
	"github.com/kuberelay/kuberelay/proxy/flight"
	"github.com/kuberelay/kuberelay/proxy/forward"
)

// Options configure a [Listener].
type Options struct {
	forward.Listener
	// Name is the listener's name.
	Name string
	// Registry gets the listener's requests; all listeners share one. Required.
	Registry *Registry
	// Owner identifies the listener's address across reloads: see [flight.Anonymous]. It is compared with ==.
	Owner any
	// Observer records each request. Required.
	Observer Observer
	// HostRemoved reports whether an operator has removed this host from its installation. The listener then responds
	// with 503, except to probes and to requests for the list of hosts. It may be nil, and must not block.
	HostRemoved func() bool
	// Shared makes the listener a shared one. The following fields, which are a single listener's, are then ignored.
	Shared *SharedOptions

	// Cluster is the cluster to which a single listener forwards. Required.
	Cluster *forward.Cluster
	// Filter is kubectl proxy's request filter. If it is nil, as with --disable-filter, cross-site
	// requests are not refused either.
	Filter *filter.Filter
	// APIPrefix begins and ends with a slash. It is stripped unless it begins with "/api".
	APIPrefix string
	// Static serves the paths below StaticPrefix. It is nil if there are no static files.
	Static       http.Handler
	StaticPrefix string
}

// Listener has the access rules of one listener. A reload creates a new Listener, while the
// streams of earlier ones continue.
type Listener struct {
	Options
	// Current returns the listener after the latest reload. It never returns nil.
	Current func() *Listener

	retired  atomic.Pointer[flight.EndedError] // only of a single listener
	refusals logthrottle.Throttle              // limits the log lines about refused requests and credentials
}

// Observer records the results of a listener's requests. Its methods are called on the requests' goroutines,
// many at a time, and must not block.
type Observer interface {
	// Begin and End are called at the start and the end of an admitted request. They must not
	// retain the request.
	Begin(r *Request)
	End(r *Request)
	// Denied records a request that access control refused.
	Denied(r *http.Request, d Denial)
}

// Denial describes a request that access control refused.
type Denial struct {
	Reason  string // one of admin's Denied constants
	Code    int
	Cluster string // as the client has named it, so it may not exist
	Client  string // empty if the client is not known
	Cause   string // the message of the response
	Err     error  // the cause, for the operator only; often nil
}

// Admit runs the access checks on a request. If it returns nil, it has sent the response.
// Otherwise the caller has to forward the request, because only forwarding releases it.
func (l *Listener) Admit(w http.ResponseWriter, r *http.Request) *Request {
	if l.Shared != nil {
		return l.admitShared(w, r)
	}
	return l.admitSingle(w, r)
}

// Retire makes a single listener refuse all further requests.
func (l *Listener) Retire(why *flight.EndedError) { l.retired.Store(why) }

// peerIP returns the client's address for X-Forwarded-For, or "" on a Unix socket.
func peerIP(r *http.Request) string {
	host, _, err := net.SplitHostPort(r.RemoteAddr)
	if err != nil {
		return ""
	}
	return host
}
