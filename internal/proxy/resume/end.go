package resume

import (
	"errors"

	"github.com/kuberelay/kuberelay/internal/proxy/answer"
	"github.com/kuberelay/kuberelay/internal/proxy/forward"
	"github.com/kuberelay/kuberelay/proxy/flight"
	"github.com/kuberelay/kuberelay/proxy/stream"
)

// errDrained ends a stream between two frames, after the registry has asked the stream to end.
var errDrained = errors.New("drained")

// errServerDrained ends a stream at an API server that is drained.
var errServerDrained = &flight.EndedError{Reason: flight.CloseDrain, Message: "an operator drains the API server", Moves: true}

// register lets the registry end or move the stream during its current attempt. between is true if
// the client has received only complete frames. resumable is true if another attempt could continue
// the stream.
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
	case why != nil: // the stream was ended between two attempts
		cancel(why)
	case s.listener.draining():
		s.control.Drain(flight.ErrStopping)
	}
	if s.source.Drained() { // the drain began while the attempt waited for its response
		s.control.Drain(errServerDrained)
	}
}

// complete finishes a stream that has ended normally.
func (s *Stream) complete() state {
	s.WriteTrailers(s.resp.Trailer)
	return ended
}

// endEarly ends a stream after reading has failed with err. cause is why the attempt was cancelled,
// if it was. whole is true if the client has received only complete frames.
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

// stop ends a stream on kuberelay's behalf, after a complete frame. A watch ends cleanly, so that its
// client starts a new one; if the client has lost its access, an ERROR event says so first. A log is
// aborted, because after a clean end the client would take the log for complete.
func (s *Stream) stop(cause error) state {
	s.Result.BrokenBy = cause
	if s.Target.Verb != "watch" {
		s.Abort()
	} else if why, ok := errors.AsType[*flight.EndedError](cause); ok {
		if a, ok := answer.EndOfWatch(s.HTTP, why); ok {
			sendError(s, a)
		}
	}
	return ended
}

// sendError sends an ERROR event to a client that has only complete frames. It does nothing if the
// stream's format has no such event.
func sendError(s *Stream, a answer.Status) {
	_ = s.send(s.framing.ErrorEvent(a.Code, a.Reason, a.Message)) // the stream ends either way
}

// giveUp ends a stream that has a follower but cannot be resumed.
func (s *Stream) giveUp(l *loss) state {
	err, cause, whole := l.err, l.cause, s.follower.Whole()
	switch why := flight.Ended(s.HTTP.Context()); {
	case why != nil:
		cause = why
	case s.control.Ending() != nil && whole:
		err = errDrained
	case l.refusal != nil && whole && s.Target.Verb == "watch":
		s.Result.BrokenBy = err
		sendError(s, *l.refusal)
		return ended
	case errors.Is(err, errEndedEarly) && cause == nil && s.Target.Verb == "watch", l.reason == resumeShared && whole:
		return s.complete()
	case (errors.Is(err, stream.ErrRefused) || errors.Is(err, stream.ErrPlain)) && s.sendWatchError():
		s.Result.BrokenBy = err
		return ended
	case errors.Is(cause, errNoReplay):
		err = cause
	}
	return s.endEarly(err, cause, whole)
}

// sendWatchError passes on the ERROR event of an API server that could not continue the watch. It
// returns false if there is no such event, or if the client cannot read it.
func (s *Stream) sendWatchError() bool {
	watch, ok := s.follower.(*stream.Watch)
	return ok && watch.Refusal() != nil && s.send(watch.Refusal()) == nil
}
