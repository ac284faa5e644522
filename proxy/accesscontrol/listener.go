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

// Listener has the access rules of one listener. A reload creates a new Listener, while the
// streams of earlier ones continue. The exported fields correspond to those of proxy.Options.
type Listener struct {
	forward.Listener
	Name     string
	Registry *Registry
	Owner    any
	Observer Observer
	// Current returns the listener after the latest reload. It never returns nil.
	Current func() *Listener
	// HostRemoved may be nil.
	HostRemoved func() bool

	// The fields of a single listener.
	Cluster      *forward.Cluster
	Filter       *filter.Filter
	APIPrefix    string
	Static       http.Handler
	StaticPrefix string
	retired      atomic.Pointer[flight.EndedError]

	// The fields of a shared listener.
	Shared *SharedOptions

	refusals logthrottle.Throttle // limits the log lines about refused requests and credentials
}

// Observer records the results of a listener's requests.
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
