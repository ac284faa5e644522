package admission

import (
	"net"
	"net/http"
	"sync/atomic"

	"github.com/kuberelay/kuberelay/internal/proxy/forward"
	"github.com/kuberelay/kuberelay/internal/run/logthrottle"
	"github.com/kuberelay/kuberelay/proxy/filter"
	"github.com/kuberelay/kuberelay/proxy/flight"
)

// Listener has the gates of one listener. A reload makes another, while the streams of
// earlier ones go on. The exported fields are those of proxy.Options.
type Listener struct {
	forward.Listener
	Name     string
	Registry *Registry
	Owner    any
	Observer Observer
	// Now returns what the listener is at present; never nil.
	Now func() *Listener

	// Of a single listener.
	Cluster      *forward.Cluster
	Filter       *filter.Filter
	APIPrefix    string
	Static       http.Handler
	StaticPrefix string
	retired      atomic.Pointer[flight.EndedError]

	// Of a shared listener.
	Shared   *SharedOptions
	refusals logthrottle.Throttle // log lines by credential
}

// Observer records what becomes of a listener's requests.
type Observer interface {
	// Begin and End bracket an admitted request. They must not keep it.
	Begin(r *Request)
	End(r *Request)
	// Denied records a request that the gates refused.
	Denied(r *http.Request, d Denial)
}

// Denial is a request that was refused at the gates.
type Denial struct {
	Reason string // one of admin's Denied constants
	Code   int
	Client string // "": not known
	Cause  string // the answer's message
	Err    error  // for the operator, not the client; often nil
}

// Admit takes a request through the gates. If it returns nil, the client has its answer.
// Otherwise the caller has to forward the request, which ends it.
func (l *Listener) Admit(w http.ResponseWriter, r *http.Request) *Request {
	if l.Shared != nil {
		return l.admitShared(w, r)
	}
	return l.admitSingle(w, r)
}

// Retire refuses a single listener's requests from now on.
func (l *Listener) Retire(why *flight.EndedError) { l.retired.Store(why) }

// peerIP is the client's address for X-Forwarded-For; "" on a unix socket.
func peerIP(r *http.Request) string {
	host, _, err := net.SplitHostPort(r.RemoteAddr)
	if err != nil {
		return ""
	}
	return host
}
