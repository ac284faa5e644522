package flight

import (
	"context"
	"sync/atomic"
)

// Stream lets other goroutines end a stream between two frames, or move it to another attempt. The
// goroutine that passes the stream on reports its position with [Stream.At]. A Stream belongs to
// one attempt, and is still safe to use after that attempt has ended.
type Stream struct {
	cancel    context.CancelCauseFunc // cancels the attempt, which wakes a stream that waits for a frame
	drain     func(error)             // the method value of Drain, cached so that Revoke does not allocate it
	ending    *atomic.Pointer[why]    // shared by all attempts of the request
	leaving   atomic.Pointer[why]
	between   atomic.Bool
	resumable atomic.Bool
}

// why wraps an error for an atomic.Pointer.
type why struct{ error }

// NewStream returns the Stream for a request's first attempt. cancel cancels that attempt.
func NewStream(cancel context.CancelCauseFunc) *Stream {
	return newStream(cancel, new(atomic.Pointer[why]))
}

// Next returns the stream of the next attempt.
func (s *Stream) Next(cancel context.CancelCauseFunc) *Stream {
	return newStream(cancel, s.ending)
}

func newStream(cancel context.CancelCauseFunc, ending *atomic.Pointer[why]) *Stream {
	s := &Stream{cancel: cancel, ending: ending}
	s.drain = s.Drain
	return s
}

// At records whether the client has received only complete frames, and whether another attempt
// could continue from the next frame boundary.
func (s *Stream) At(between, resumable bool) {
	s.resumable.Store(resumable)
	s.between.Store(between)
}

// Drain ends the stream at its next frame boundary. If [Moves] is true for the cause and the stream
// is resumable, the stream only leaves the current attempt.
func (s *Stream) Drain(cause error) {
	if Moves(cause) && s.resumable.Load() {
		s.leaving.Store(&why{cause})
	} else {
		s.ending.Store(&why{cause})
	}
	if s.between.Load() {
		s.cancel(cause)
	}
}

// Stop ends the stream at its next frame boundary.
func (s *Stream) Stop(cause error) { s.ending.Store(&why{cause}) }

// Ending returns why the stream has to end at the next frame boundary, or nil if it continues.
func (s *Stream) Ending() error { return causeOf(s.ending) }

// Leaving returns why the stream has to leave the attempt at the next frame boundary, or nil if it
// stays.
func (s *Stream) Leaving() error { return causeOf(&s.leaving) }

func causeOf(p *atomic.Pointer[why]) error {
	if w := p.Load(); w != nil {
		return w.error
	}
	return nil
}
