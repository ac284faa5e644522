package forward

import (
	"context"
	"errors"
	"net/http"
	"slices"

	"github.com/kuberelay/kuberelay/internal/http/h2client"
	"github.com/kuberelay/kuberelay/internal/net/duplex"
	"github.com/kuberelay/kuberelay/internal/net/rawio"
	"github.com/kuberelay/kuberelay/proxy/flight"
)

// Write sends a piece of the upstream's body to the client.
func (r *Request) Write(p []byte) error {
	r.unblocker.beginWrite()
	defer r.unblocker.endWrite()
	written, err := r.Writer.Write(p)
	r.Result.Bytes += int64(written)
	if err != nil {
		r.Result.WriteFailed = true
	}
	return err
}

// Flush sends what [Request.Write] has buffered.
func (r *Request) Flush() error {
	r.unblocker.beginWrite()
	defer r.unblocker.endWrite()
	err := http.NewResponseController(r.Writer).Flush()
	if err != nil {
		r.Result.WriteFailed = true
	}
	return err
}

// WriteTrailers sends the response's trailers. A trailer that the header did not announce needs
// [http.TrailerPrefix] and a chunked body. Flushing first makes sure that the body is chunked.
func (r *Request) WriteTrailers(trailers http.Header) {
	if len(trailers) == 0 {
		return
	}
	_ = r.Flush() // an error means that the client has left
	h := r.Writer.Header()
	announced := h["Trailer"]
	for name, values := range trailers {
		if !slices.Contains(announced, name) {
			name = http.TrailerPrefix + name
		}
		h[name] = values
	}
}

// Fail sends kuberelay's own response in place of an upstream's. If the failure has no response,
// Fail closes the client's connection.
func (r *Request) Fail(f Failure) {
	if r.shouldReconnect(&f) {
		r.Writer.Header().Set("Connection", "close") // HTTP/2 sends GOAWAY, and lets the other streams finish
	}
	if f.Answer.Code == 0 {
		r.Result.Failure = f
		r.HangUp()
		return
	}
	r.Result.Failure.Cause = f.Cause
	r.Result.Failure.Refused = f.Refused
	sent := f.Answer.To(r.HTTP)
	if !r.clientLeft() {
		r.beginResponse(sent.Code)
		r.Result.Failure.Answer = f.Answer
	} // write it even if the client has left: otherwise the HTTP server would send 200
	r.unblocker.beginWrite()
	defer r.unblocker.endWrite()
	sent.Write(r.Writer, r.AuditID)
}

// shouldReconnect reports whether the client would do better with a new connection after a failure. A client that
// has left may have timed out. A kuberelay proxy fails over by itself.
func (r *Request) shouldReconnect(f *Failure) bool {
	if r.Listener.ShouldReconnect == nil || r.Asked.FailsOver {
		return false
	}
	clientLeft := f.Answer.Code == 0
	hostFailed := f.Answer.Code >= http.StatusInternalServerError || f.Refused == RefusedCredential
	return (clientLeft || hostFailed) && r.Listener.ShouldReconnect(r.Cluster.Name)
}

// BreakOff aborts a response whose body has ended early with err. cause is why the attempt was
// cancelled, if it was. The client must see an error, not a truncated response that looks complete.
// BreakOff reports whether the upstream, rather than the client, is at fault.
func (r *Request) BreakOff(err, cause error) (upstreamFault bool) {
	switch {
	case errors.Is(cause, flight.ErrCut), errors.Is(cause, flight.ErrAbandoned), EndedHere(cause):
		err = cause
	case errors.Is(cause, context.Canceled):
		err = ErrClientLeft
	}
	r.Result.BrokenBy = err
	r.Abort()
	return !r.Result.WriteFailed && r.HTTP.Context().Err() == nil && !errors.Is(err, h2client.ErrEvicted)
}

// Abort flushes what was written, and then calls [Request.HangUp].
func (r *Request) Abort() {
	r.unblocker.beginWrite()
	defer r.unblocker.endWrite()
	_ = http.NewResponseController(r.Writer).Flush() // on error the connection is broken already
	r.HangUp()
}

// HangUp closes the client's connection, or resets its HTTP/2 stream. Otherwise the HTTP server
// would complete the response, or send an empty one, and the client would see no error.
func (r *Request) HangUp() {
	if stream, ok := r.Writer.(interface{ Abort() }); ok {
		stream.Abort()
		return
	}
	r.unblocker.beginWrite() // Hijack flushes
	defer r.unblocker.endWrite()
	conn, _, err := http.NewResponseController(r.Writer).Hijack()
	if err != nil {
		return
	}
	if !r.HTTP.ProtoAtLeast(1, 1) {
		// In HTTP/1.0 a normal close, or TLS's close_notify, marks the end of the response. So only a reset of
		// the socket can signal that the response is incomplete.
		conn = rawio.Unwrap(conn)
		duplex.ResetOnClose(conn)
	}
	conn.Close()
}
