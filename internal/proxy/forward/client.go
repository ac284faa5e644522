package forward

import (
	"context"
	"errors"
	"net/http"
	"slices"

	"github.com/kuberelay/kuberelay/proxy/flight"
)

// Write sends a piece of the upstream's body to the client.
func (r *Request) Write(p []byte) error {
	written, err := r.Writer.Write(p)
	r.Result.Bytes += int64(written)
	if err != nil {
		r.Result.WriteFailed = true
	}
	return err
}

// Flush sends what [Request.Write] has buffered.
func (r *Request) Flush() error {
	err := http.NewResponseController(r.Writer).Flush()
	if err != nil {
		r.Result.WriteFailed = true
	}
	return err
}

// WriteTrailers sends the fields that came after the body. Those that the header did
// not announce need net/http's prefix, and a body that is certain to be chunked.
func (r *Request) WriteTrailers(trailers http.Header) {
	if len(trailers) == 0 {
		return
	}
	_ = r.Flush() // on error nobody is there to read them
	h := r.Writer.Header()
	announced := h["Trailer"]
	for name, values := range trailers {
		if !slices.Contains(announced, name) {
			name = http.TrailerPrefix + name
		}
		h[name] = values
	}
}

// Fail answers in the upstream's place.
func (r *Request) Fail(f Failure) {
	if f.Answer.Code == 0 {
		r.Result.Failure = f
		r.HangUp()
		return
	}
	r.Result.Failure.Cause, r.Result.Failure.Refused = f.Cause, f.Refused
	if !r.clientLeft() {
		r.Result.Code, r.Result.Failure.Answer = f.Answer.Code, f.Answer
	} // else, without an answer, the server would send 200
	f.Answer.Write(r.Writer, r.AuditID)
}

// BreakOff ends a response whose body has ended early with err, in an attempt that has the
// cause. The client must see an error, not a short response that looks whole. BreakOff reports
// whether the upstream is at fault, and not the client.
func (r *Request) BreakOff(err, cause error) (upstreamFault bool) {
	switch {
	case errors.Is(cause, flight.ErrCut), errors.Is(cause, flight.ErrAbandoned), EndedHere(cause):
		err = cause
	case errors.Is(cause, context.Canceled):
		err = ErrClientLeft
	}
	r.Result.BrokenBy = err
	r.Abort()
	return !r.Result.WriteFailed && r.HTTP.Context().Err() == nil
}

// Abort sends what was written, and hangs up.
func (r *Request) Abort() {
	_ = http.NewResponseController(r.Writer).Flush() // on error the connection is broken already
	r.HangUp()
}

// HangUp closes the client's connection, or resets its stream. Otherwise the server
// would end the answer, or send an empty one, as if all were well.
func (r *Request) HangUp() {
	if stream, ok := r.Writer.(interface{ Abort() }); ok {
		stream.Abort()
		return
	}
	conn, _, err := http.NewResponseController(r.Writer).Hijack()
	if err != nil {
		return
	}
	if tcp, ok := conn.(interface{ SetLinger(sec int) error }); ok && !r.HTTP.ProtoAtLeast(1, 1) {
		// In HTTP/1.0 the connection's end is also the answer's: only a reset says
		// that the answer is broken off. On error the connection is closed already.
		_ = tcp.SetLinger(0)
	}
	conn.Close()
}
