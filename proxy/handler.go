package proxy

import (
	"net/http"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"github.com/kuberelay/kuberelay/balancer"
	"github.com/kuberelay/kuberelay/internal/proxy/admission"
	"github.com/kuberelay/kuberelay/internal/proxy/answer"
	"github.com/kuberelay/kuberelay/internal/proxy/forward"
	"github.com/kuberelay/kuberelay/internal/proxy/resume"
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
	admission admission.Listener
	streams   *resume.Listener
	draining  atomic.Bool
}

// NewHandler returns the handler of one listener. It does not check o.
func NewHandler(o Options) *Handler {
	if o.Log == nil {
		o.Log = zap.NewNop()
	}
	h := &Handler{o: o}
	h.admission = admission.Listener{
		Listener: forward.Listener{Log: o.Log, KeepAlive: o.KeepAlive, AppendServerPath: o.AppendServerPath || o.Shared != nil},
		Name:     o.Listener, Registry: o.Registry, Owner: o.Owner, Shared: o.Shared,
		Cluster: o.Cluster, Filter: o.Filter, APIPrefix: o.APIPrefix, Static: o.Static, StaticPrefix: o.StaticPrefix,
		Observer: observer{&h.o},
		Now:      func() *admission.Listener { return &h.now().admission },
	}
	h.streams = resume.NewListener(func() bool { return h.now().draining.Load() })
	return h
}

// ServeHTTP is the data path of one request.
func (h *Handler) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	// Admission is a call of its own, so that long-lived streams do not retain its stack frames.
	switch admitted := h.admission.Admit(w, r); {
	case admitted == nil:
	case admitted.Kind == balancer.Watch:
		h.streams.Serve(&admitted.Request)
	default:
		forward.Serve(&admitted.Request)
	}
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
func (h *Handler) Retire(why *flight.EndedError) { h.admission.Retire(why) }

// AnswerFull refuses a request because all connections that a listener may have are
// in use.
func AnswerFull(w http.ResponseWriter, limit int) { answer.Full(limit).Write(w, answer.NewAuditID()) }
