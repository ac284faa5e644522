package resume

import (
	"errors"
	"net/http"

	"github.com/kuberelay/kuberelay/proxy/flight"
	"github.com/kuberelay/kuberelay/proxy/forward"
	"github.com/kuberelay/kuberelay/proxy/localreply"
	"github.com/kuberelay/kuberelay/proxy/stream"
)

// errDrained ends a stream between two frames, after the registry has asked the stream to end.
var errDrained = errors.New("drained")

// complete finishes a stream that has ended normally.
func (s *Stream) complete() state {
	s.client.finish()
	s.client.WriteTrailers(s.reader.resp.Trailer)
	return ended
}

// endEarly ends a stream after reading has failed with err. cause is why the attempt was cancelled,
// if it was. whole is true if the client has received only complete frames.
func (s *Stream) endEarly(err, cause error, whole bool) state {
	switch {
	case errors.Is(err, errDrained):
		s.client.stop(s.client.control.Ending())
	case !s.client.Result.WriteFailed && whole && forward.EndedHere(cause):
		s.client.stop(cause)
	case s.client.BreakOff(err, cause):
		s.source.Broken()
	}
	return ended
}

// endWithoutFollower ends a stream that has no follower, after reading has failed. If such a stream
// has lost its API server, that counts as a resumption that was impossible.
func (s *Stream) endWithoutFollower(err error) state {
	l := newLoss(s.client.Request, err, s.source.Cause())
	lostServer := l.reason == resumeLost || l.reason == resumeDown || l.reason == resumeUnread
	if lostServer && s.reader.resp.StatusCode == http.StatusOK && s.client.Cluster.Settings().Streams.Resume {
		s.outages.begin(l)
		s.outages.end(resumeImpossible)
	}
	return s.endEarly(err, l.cause, s.reader.frames.Boundary())
}

// giveUp ends a stream that has a follower but cannot be resumed.
func (s *Stream) giveUp(l *loss) state {
	err := l.err
	cause := l.cause
	whole := s.reader.follower.Whole()
	switch why := flight.Ended(s.client.HTTP.Context()); {
	case why != nil:
		cause = why
	case s.client.control.Ending() != nil && whole:
		err = errDrained
	case l.refusal != nil && whole && s.client.Target.Verb == "watch":
		s.client.Result.BrokenBy = err
		if localreply.ReportsRefusal(s.client.HTTP, *l.refusal) {
			s.client.sendError(*l.refusal)
		}
		s.client.finish()
		return ended
	case errors.Is(err, errEndedEarly) && cause == nil && s.client.Target.Verb == "watch",
		(l.reason == resumeShared || l.moved() || l.afterTimeout) && whole:
		return s.complete()
	case (errors.Is(err, stream.ErrRefused) || errors.Is(err, stream.ErrPlain)) && s.sendWatchError():
		s.client.Result.BrokenBy = err
		s.client.finish()
		return ended
	case errors.Is(cause, errNoReplay):
		err = cause
	}
	return s.endEarly(err, cause, whole)
}

// sendWatchError passes on the ERROR event of an API server that could not continue the watch. It
// returns false if there is no such event, or if the client cannot read it.
func (s *Stream) sendWatchError() bool {
	watch, ok := s.reader.follower.(*stream.Watch)
	return ok && watch.Refusal() != nil && s.client.send(watch.Refusal()) == nil
}
