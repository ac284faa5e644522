package proxy

import (
	"net"
	"net/http"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"github.com/kuberelay/kuberelay/internal/run/logthrottle"
	"github.com/kuberelay/kuberelay/proxy/filter"
	"github.com/kuberelay/kuberelay/proxy/flight"
)

// Options are one listener's.
type Options struct {
	// Listener is its name.
	Listener string
	// Cluster is what a single listener forwards to. Required for one.
	Cluster *Cluster
	// Registry gets the listener's requests; all listeners share one. Required.
	Registry *Registry
	// Owner identifies the listener's address across reloads: see
	// [flight.Anonymous]. It is compared with ==.
	Owner any
	// Now returns the handler that the listener has at present; nil: this one. A reload
	// makes another, while the streams of earlier ones go on.
	Now func() *Handler
	// Recorder records each request. Required.
	Recorder Recorder
	// Log is for operators; nil: nothing is logged.
	Log *zap.Logger
	// Filter is kubectl proxy's request filter; nil: no filter and no
	// cross-site gate (--disable-filter).
	Filter *filter.Filter
	// APIPrefix begins and ends with a slash. It is stripped unless it
	// begins with "/api".
	APIPrefix string
	// Static serves StaticPrefix; nil: nothing does.
	Static       http.Handler
	StaticPrefix string
	// AppendServerPath puts the server URL's path before the request's.
	AppendServerPath bool
	// Shared makes it a shared listener's; Cluster, Filter, APIPrefix, Static
	// and AppendServerPath are not used then.
	Shared *SharedOptions
	// KeepAlive is the TCP keep-alive of upgraded connections: 0 keeps the
	// default, below 0 switches it off.
	KeepAlive time.Duration
	// Tracing makes spans of requests; nil: there are none.
	Tracing *Tracing
}

// Handler serves one listener, single or shared.
type Handler struct {
	o         Options
	gates     gates // of a single listener, or of a shared one
	observers []observer
	draining  atomic.Bool
	refusals  logthrottle.Throttle // log lines by credential
	retired   atomic.Pointer[flight.EndedError]
	woken     woken
}

// gates answer a request, and return nil; or they let it pass, as an exchange. release is
// called when that is over.
type gates func(http.ResponseWriter, *http.Request) (x *exchange, release func())

// NewHandler returns the handler of one listener. It does not check o.
func NewHandler(o Options) *Handler {
	if o.Log == nil {
		o.Log = zap.NewNop()
	}
	h := &Handler{o: o, observers: []observer{recording{}}}
	h.woken.call.L = &h.woken.mu
	if o.Tracing != nil {
		h.observers = append(h.observers, tracing{o.Tracing})
	}
	if o.Shared == nil {
		h.gates = h.passSingle
		return h
	}
	h.gates = h.passShared
	h.observers = append(h.observers, auditing{})
	return h
}

// now is the listener's present handler.
func (h *Handler) now() *Handler {
	if h.o.Now != nil {
		if now := h.o.Now(); now != nil {
			return now
		}
	}
	return h
}

// Drain ends each new stream of the listener at its first frame boundary from now
// on; [flight.Stop] ends those that are open, of all listeners.
func (h *Handler) Drain() { h.draining.Store(true) }

// Retire refuses a single listener's requests from now on; [flight.Anonymous]
// matches those that were sent before.
func (h *Handler) Retire(why *flight.EndedError) { h.retired.Store(why) }

// ServeHTTP is the data path of one request.
func (h *Handler) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	// The gates have returned when the exchange begins: what is on their stack would be
	// held by each stream.
	if x, release := h.gates(w, r); x != nil {
		x.release = release
		if waiting := x.serve(); waiting != nil {
			park(waiting)
		}
	}
}

func (h *Handler) deny(w http.ResponseWriter, r *http.Request, reason string, a answer) {
	h.o.Recorder.Denied(r, Denial{Reason: reason, Code: a.code, Cause: a.message})
	a.write(w, auditID(r))
}

// peerIP is the client's address for X-Forwarded-For; "" on a unix socket.
func peerIP(r *http.Request) string {
	host, _, err := net.SplitHostPort(r.RemoteAddr)
	if err != nil {
		return ""
	}
	return host
}
