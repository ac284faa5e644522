package resume

import (
	"errors"

	"github.com/kuberelay/kuberelay/internal/proxy/forward"
	"github.com/kuberelay/kuberelay/proxy/flight"
	"github.com/kuberelay/kuberelay/proxy/stream"
)

// errDrained ends a stream that was asked to end, between two frames.
var errDrained = errors.New("drained")

// errServerDrained ends a stream at an API server that is drained.
var errServerDrained = &flight.EndedError{Reason: flight.CloseDrain, Message: "an operator drains the API server", Moves: true}

// register lets the registry end or move the stream at its present attempt. between says that the
// client has whole frames only, and resumable that another attempt could go on with the stream.
func (s *Stream) register(between, resumable bool) {
	cancel := s.source.Canceler()
	if s.control == nil {
		s.control = flight.NewStream(cancel)
	} else {
		s.control = s.control.Next(cancel)
	}
	s.control.At(between, resumable)
	s.Flight.Streaming(true, s.control)
	switch why := s.control.Ending(); {
	case why != nil: // between two attempts
		cancel(why)
	case s.listener.draining():
		s.control.Drain(flight.ErrStopping)
	}
	if s.source.Drained() { // while the API server had not answered
		s.control.Drain(errServerDrained)
	}
}

// complete ends a stream that has come to its own end.
func (s *Stream) complete() state {
	s.WriteTrailers(s.resp.Trailer)
	return ended
}

// endEarly ends a stream whose reading has failed with err, in an attempt that has the cause. whole
// says that the client has whole frames only.
func (s *Stream) endEarly(err, cause error, whole bool) state {
	switch {
	case errors.Is(err, errDrained):
		return s.stop(s.control.Ending())
	case !s.Result.WriteFailed && whole && forward.EndedHere(cause):
		return s.stop(cause)
	case s.BreakOff(err, cause):
		s.source.Broken()
	}
	return ended
}

// stop ends a stream on kuberelay's behalf, after a whole frame. A watch ends cleanly, and its
// client starts a new one. A log is broken off: after a clean end it would pass for complete.
func (s *Stream) stop(cause error) state {
	s.Result.BrokenBy = cause
	if s.Target.Verb != "watch" {
		s.Abort()
	}
	return ended
}

// giveUp ends a stream that has a follower, and that no API server continues.
func (s *Stream) giveUp(l *loss) state {
	err, cause, whole := l.err, l.cause, s.follower.Whole()
	switch why := flight.Ended(s.HTTP.Context()); {
	case why != nil:
		cause = why
	case s.control.Ending() != nil && whole:
		err = errDrained
	case errors.Is(err, errEndedEarly) && cause == nil, l.reason == resumeShared && whole:
		return s.complete()
	case (errors.Is(err, stream.ErrRefused) || errors.Is(err, stream.ErrPlain)) && s.sendWatchError():
		s.Result.BrokenBy = err
		return ended
	case errors.Is(cause, errNoReplay):
		err = cause
	}
	return s.endEarly(err, cause, whole)
}

// sendWatchError passes on the ERROR event of an API server that could not go on with the
// watch. It reports false if there is none, or if the client cannot read it.
func (s *Stream) sendWatchError() bool {
	watch, ok := s.follower.(*stream.Watch)
	return ok && watch.Refusal() != nil && s.send(watch.Refusal()) == nil
}
