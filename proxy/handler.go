package proxy

import (
	"net/http"
	"strings"
	"sync/atomic"

	"go.uber.org/zap"

	"github.com/kuberelay/kuberelay/balancer"
	"github.com/kuberelay/kuberelay/internal/run/guard"
	"github.com/kuberelay/kuberelay/proxy/accesscontrol"
	"github.com/kuberelay/kuberelay/proxy/flight"
	"github.com/kuberelay/kuberelay/proxy/forward"
	"github.com/kuberelay/kuberelay/proxy/localreply"
	"github.com/kuberelay/kuberelay/proxy/resume"
	"github.com/kuberelay/kuberelay/proxy/writeretry"
)

// Options configure the handler of one listener. The handler sets AfterWrite itself, and a nil Log logs nothing.
type Options struct {
	accesscontrol.Options
	// Now returns the listener's handler after the latest reload. A reload creates a new handler,
	// while the streams of earlier handlers continue. If Now is nil, this handler stays the current
	// one.
	Now func() *Handler
	// RetryWrites is the value of --retry-writes, or nil for a listener that has no such flag.
	RetryWrites *bool
	// Tracing creates spans for requests. It is nil if tracing is off.
	Tracing *Tracing
}

// Handler serves one listener, single or shared.
type Handler struct {
	now      func() *Handler // see [Options.Now]
	access   accesscontrol.Listener
	streams  *resume.Listener
	draining atomic.Bool
}

// NewHandler returns the handler of one listener. It does not check o.
func NewHandler(o Options) *Handler {
	if o.Log == nil {
		o.Log = zap.NewNop()
	}
	if o.Shared != nil {
		o.AppendServerPath = true
	}
	if o.Tracing != nil {
		o.Observer = tracedObserver{Observer: o.Observer, tracing: o.Tracing, listener: o.Name}
	}
	h := &Handler{now: o.Now}
	h.access.Options = o.Options
	h.access.Current = func() *accesscontrol.Listener { return &h.latest().access }
	if o.RetryWrites != nil {
		h.access.AfterWrite = writeretry.Suggest
		if *o.RetryWrites {
			h.access.AfterWrite = writeretry.Retry(h.admit)
		}
	}
	h.streams = resume.NewListener(func() bool { return h.latest().draining.Load() })
	return h
}

// ServeHTTP is the data path of one request.
func (h *Handler) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	var stream *resume.Stream
	// The query is only a hint: a wrong guess costs some memory or time, and changes no response.
	if r.ProtoMajor == 2 && strings.Contains(r.URL.RawQuery, "watch=") {
		stream = h.beginOnNewGoroutine(w, r)
	} else {
		stream = h.begin(w, r)
	}
	if stream != nil {
		stream.Serve()
	}
}

// begin admits a request, and returns its stream if it is a watch or a followed log. Any other
// request is over when begin returns.
func (h *Handler) begin(w http.ResponseWriter, r *http.Request) *resume.Stream {
	admitted := h.admit(w, r)
	if admitted == nil {
		return nil
	}
	if admitted.Kind == balancer.Watch {
		return h.streams.Open(admitted)
	}
	forward.Serve(admitted)
	return nil
}

// admit runs the listener's checks. If they refuse the request, admit responds and returns nil.
func (h *Handler) admit(w http.ResponseWriter, r *http.Request) *forward.Request {
	if admitted := h.access.Admit(w, r); admitted != nil {
		return &admitted.Request
	}
	return nil
}

var watchStartGuard = guard.At("beginning of a watch")

// beginOnNewGoroutine calls begin on another goroutine, and waits for it. In HTTP/2, the handler's goroutine
// stays as long as its watch, and would keep the large stack that begin needs. See docs/adr/0017.
func (h *Handler) beginOnNewGoroutine(w http.ResponseWriter, r *http.Request) (stream *resume.Stream) {
	returned := make(chan bool, 1) // closed without a value after a panic
	watchStartGuard.Go(func() {
		defer guard.Aborted()
		stream = h.begin(w, r)
		returned <- true
	}, func() { close(returned) })
	if !<-returned {
		guard.Abort()
	}
	return stream
}

// latest returns the listener's handler after the latest reload.
func (h *Handler) latest() *Handler {
	if h.now != nil {
		if latest := h.now(); latest != nil {
			return latest
		}
	}
	return h
}

// Drain makes each new stream of the listener end at its first frame boundary. To end the streams
// that are already open, on all listeners, use [flight.Stop].
func (h *Handler) Drain() { h.draining.Store(true) }

// Retire makes a single listener refuse all further requests. [flight.Anonymous] matches the
// requests that were sent earlier.
func (h *Handler) Retire(why *flight.EndedError) { h.access.Retire(why) }

// EndRejected ends the open reads and streams of a single listener's earlier handlers that this handler's
// filter rejects. Call it once [Options.Now] returns this handler.
func (h *Handler) EndRejected() { h.access.EndRejected() }

// AnswerFull refuses a request because all connections that a listener may have are
// in use.
func AnswerFull(w http.ResponseWriter, limit int) {
	localreply.Full(limit).Write(w, localreply.NewAuditID())
}
