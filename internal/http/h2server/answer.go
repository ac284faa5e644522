package h2server

import (
	"net/http"
	"sync/atomic"
	"time"

	"golang.org/x/net/http/httpguts"

	"github.com/kuberelay/kuberelay/internal/run/guard"
)

const (
	// refusalTime is how long a client may leave a refusal unread. No limit of the handler
	// counts it any longer.
	refusalTime = 10 * time.Second
	// resetTime is how long a client may keep a reset from being sent, by reading nothing.
	resetTime = 5 * time.Second
)

var answering = guard.At("HTTP/2 client's request")

// ServeHTTP answers one stream.
func (c *conn) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	c.count(1, 0)
	defer c.count(-1, c.options.IdleTimeout)
	a := &answer{ResponseWriter: w, conn: c}
	returned := false
	answering.Do(func() {
		defer guard.Aborted()
		a.serve(r)
		returned = true
	})
	a.watchReset(nil)
	if !c.identified.happened.Load() {
		c.leaving.happen()
	}
	if !returned || a.aborted.Load() {
		guard.Abort()
	}
	if a.refusal && r.Context().Err() == nil {
		control := http.NewResponseController(w)
		_ = control.SetWriteDeadline(time.Now().Add(refusalTime)) // never fails
		if a.body != nil {
			a.body.discard(control)
		}
	}
}

// answer is the writer that a handler gets.
type answer struct {
	http.ResponseWriter
	conn           *conn
	body           *body // nil: the request has none
	begun, refusal bool
	aborted        atomic.Bool
	stuck          atomic.Pointer[time.Timer]
}

func (a *answer) serve(r *http.Request) {
	if err := adopt(r); err != nil {
		a.conn.leaving.happen()
		if f := a.conn.options.Refused; f != nil {
			f(r.RemoteAddr, http.StatusBadRequest, err.Error())
		}
		http.Error(a, "400 Bad Request: "+err.Error(), http.StatusBadRequest)
		return
	}
	_ = a.SetWriteDeadline(time.Time{}) // never fails
	r.TLS = &a.conn.tls                 // whatever :scheme says
	if r.ContentLength != 0 {
		a.body = newBody(r.Body)
		r.Body = a.body
	}
	a.conn.options.Handler.ServeHTTP(a, r)
	a.WriteHeader(http.StatusOK)
}

// Unwrap is for [http.ResponseController].
func (a *answer) Unwrap() http.ResponseWriter { return a.ResponseWriter }

// Identified lifts the limits for unauthenticated clients from the connection.
func (a *answer) Identified() {
	a.conn.strangerTimer.Stop()
	a.conn.identified.happen()
}

// Abort has the stream reset when the request is over. Any goroutine may call it.
func (a *answer) Abort() { a.aborted.Store(true) }

func (a *answer) WriteHeader(code int) {
	if a.begun {
		return
	}
	h := a.Header()
	if httpguts.HeaderValuesContainsToken(h["Connection"], "close") {
		a.conn.leaving.happen()
	}
	delete(h, "Connection")
	a.begun, a.refusal = code >= http.StatusOK, code >= http.StatusBadRequest
	if _, has := h["Content-Length"]; !has && !a.begun {
		// Only with this field does net/http copy the map of an interim answer. Otherwise,
		// if the client leaves, it may still be reading it when the handler changes it.
		h["Content-Length"] = nil
		defer delete(h, "Content-Length")
	}
	a.ResponseWriter.WriteHeader(code)
}

func (a *answer) Write(p []byte) (int, error) {
	a.WriteHeader(http.StatusOK)
	return a.ResponseWriter.Write(p)
}

// FlushError is for [http.ResponseController].
func (a *answer) FlushError() error {
	a.WriteHeader(http.StatusOK)
	return http.NewResponseController(a.ResponseWriter).Flush()
}

// SetWriteDeadline has the stream reset at that time. A write fails only once the reset is
// sent, so the connection is closed if that takes too long.
func (a *answer) SetWriteDeadline(t time.Time) error {
	if t.IsZero() {
		a.watchReset(nil)
	} else {
		a.watchReset(a.conn.cutAfter(max(time.Until(t), 0)+resetTime, errNotReading))
	}
	return http.NewResponseController(a.ResponseWriter).SetWriteDeadline(t)
}

func (a *answer) watchReset(timer *time.Timer) {
	if old := a.stuck.Swap(timer); old != nil {
		old.Stop()
	}
}
