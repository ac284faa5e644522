package flight

import (
	"context"
	"sync/atomic"
)

// Stream lets others end a stream between two of its frames, or have it go on with another
// attempt. The goroutine that passes the stream on reports where it is. A Stream belongs to
// one attempt, and may be used when that is over.
type Stream struct {
	cancel    context.CancelCauseFunc // the attempt; it wakes a stream that waits for a frame
	ending    *atomic.Pointer[why]    // of all attempts
	leaving   atomic.Pointer[why]
	between   atomic.Bool
	resumable atomic.Bool
}

// why wraps an error for an atomic.Pointer.
type why struct{ error }

// NewStream returns the stream of a request's first attempt, which cancel cancels.
func NewStream(cancel context.CancelCauseFunc) *Stream {
	return &Stream{cancel: cancel, ending: new(atomic.Pointer[why])}
}

// Next returns the stream of the next attempt.
func (s *Stream) Next(cancel context.CancelCauseFunc) *Stream {
	return &Stream{cancel: cancel, ending: s.ending}
}

// At notes whether the client has whole frames only, and whether another attempt could go on
// from the next such place.
func (s *Stream) At(between, resumable bool) {
	s.resumable.Store(resumable)
	s.between.Store(between)
}

// Drain ends the stream at its next frame boundary or, if the cause says so and another
// attempt can go on with it, makes the stream leave this attempt.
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

// Ending returns why the stream has to end at the next frame boundary; nil: the stream goes on.
func (s *Stream) Ending() error { return causeOf(s.ending) }

// Leaving returns why the stream has to leave the attempt at the next frame boundary; nil:
// it stays.
func (s *Stream) Leaving() error { return causeOf(&s.leaving) }

func causeOf(p *atomic.Pointer[why]) error {
	if w := p.Load(); w != nil {
		return w.error
	}
	return nil
}
