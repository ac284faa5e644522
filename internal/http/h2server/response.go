package h2server

import (
	"net/http"
	"sync/atomic"
	"time"

	"golang.org/x/net/http/httpguts"

	"github.com/kuberelay/kuberelay/internal/run/guard"
)

const (
	// refusalTime is how long a client may leave a refusal unread. The handler's limits
	// no longer count the request by then.
	refusalTime = 10 * time.Second
	// resetTime is how long a client that does not read may block a stream reset.
	resetTime = 5 * time.Second
)

var requestGuard = guard.At("HTTP/2 client's request")

// ServeHTTP serves one stream.
func (c *conn) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if long := c.options.LongRunning; long == nil || !long(r) {
		growStack(false)
	}
	c.addHandlers(1, 0)
	defer c.addHandlers(-1, c.options.IdleTimeout)
	a := &responseWriter{ResponseWriter: w, conn: c}
	stream := r.Context()
	returned := false
	requestGuard.Do(func() {
		defer guard.Aborted()
		a.serve(r)
		returned = true
	})
	a.setResetTimer(nil)
	if !c.identified.fired.Load() {
		c.closing.fire()
	}
	if !returned || a.aborted.Load() {
		guard.Abort()
	}
	if a.refusal && stream.Err() == nil {
		control := http.NewResponseController(w)
		_ = control.SetWriteDeadline(time.Now().Add(refusalTime)) // never fails
		if a.body != nil {
			a.body.discard(control)
		}
	}
}

// responseWriter is the writer that a handler gets.
type responseWriter struct {
	http.ResponseWriter
	conn           *conn
	context        requestContext
	body           *body // nil: the request has none
	begun, refusal bool
	aborted        atomic.Bool
	resetTimer     atomic.Pointer[time.Timer]
}

func (a *responseWriter) serve(r *http.Request) {
	if err := normalizeRequest(r); err != nil {
		a.conn.closing.fire()
		if f := a.conn.options.Refused; f != nil {
			f(r.RemoteAddr, http.StatusBadRequest, err.Error())
		}
		http.Error(a, "400 Bad Request: "+err.Error(), http.StatusBadRequest)
		return
	}
	_ = a.SetWriteDeadline(time.Time{}) // never fails
	r.TLS = &a.conn.tls                 // whatever :scheme says
	if r.ContentLength != 0 {
		a.body = newBody(r.Body, &a.context)
		r.Body = a.body
	}
	*r = *r.WithContext(a.context.begin(r.Context())) // in place, which saves a copy
	defer a.context.end()
	a.conn.options.Handler.ServeHTTP(a, r)
	a.WriteHeader(http.StatusOK)
}

// Unwrap is for [http.ResponseController].
func (a *responseWriter) Unwrap() http.ResponseWriter { return a.ResponseWriter }

// Identified lifts the limits for unauthenticated clients from the connection.
func (a *responseWriter) Identified() {
	a.conn.authTimer.Stop()
	a.conn.identified.fire()
}

// Abort marks the stream to be reset when the request is over. Any goroutine may call it.
func (a *responseWriter) Abort() { a.aborted.Store(true) }

func (a *responseWriter) WriteHeader(code int) {
	if a.begun {
		return
	}
	h := a.Header()
	if httpguts.HeaderValuesContainsToken(h["Connection"], "close") {
		a.conn.closing.fire()
	}
	delete(h, "Connection")
	a.begun = code >= http.StatusOK
	a.refusal = code >= http.StatusBadRequest
	if _, has := h["Content-Length"]; !has && !a.begun {
		// Only with this field does net/http copy the map of an interim response. Otherwise, if the client
		// leaves, net/http may still be reading the map when the handler changes it.
		h["Content-Length"] = nil
		defer delete(h, "Content-Length")
	}
	a.ResponseWriter.WriteHeader(code)
}

func (a *responseWriter) Write(p []byte) (int, error) {
	a.WriteHeader(http.StatusOK)
	defer a.context.cancelIfStreamEnded()
	return a.ResponseWriter.Write(p)
}

// FlushError is for [http.ResponseController].
func (a *responseWriter) FlushError() error {
	a.WriteHeader(http.StatusOK)
	defer a.context.cancelIfStreamEnded()
	return http.NewResponseController(a.ResponseWriter).Flush()
}

// SetWriteDeadline schedules a stream reset for t. A write fails only once the reset is sent, so the
// connection is closed if sending the reset takes too long.
func (a *responseWriter) SetWriteDeadline(t time.Time) error {
	if t.IsZero() {
		a.setResetTimer(nil)
	} else {
		a.setResetTimer(a.conn.abortAfter(max(time.Until(t), 0)+resetTime, errNotReading))
	}
	return http.NewResponseController(a.ResponseWriter).SetWriteDeadline(t)
}

func (a *responseWriter) setResetTimer(timer *time.Timer) {
	if old := a.resetTimer.Swap(timer); old != nil {
		old.Stop()
	}
}
