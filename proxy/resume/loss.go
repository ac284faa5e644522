package resume

import (
	"errors"
	"time"

	"github.com/kuberelay/kuberelay/internal/http/h2client"
	"github.com/kuberelay/kuberelay/proxy/flight"
	"github.com/kuberelay/kuberelay/proxy/forward"
	"github.com/kuberelay/kuberelay/proxy/localreply"
	"github.com/kuberelay/kuberelay/proxy/share"
	"github.com/kuberelay/kuberelay/proxy/stream"
)

// The reasons why a stream is resumed, as labels of kuberelay_stream_resumes_total.
const (
	resumeLost    = "lost"    // the connection broke
	resumeDown    = "down"    // the API server is DOWN, frozen, or without its storage
	resumeDrained = "drained" // an operator drains the API server, or its connection was replaced
	resumeReload  = "reload"  // a reload replaced the credential, or how the cluster is reached
	resumeEnded   = "ended"   // the API server ended the stream early, as it does when it shuts down
	resumeExpired = "expired" // the API server's history is too short; another server's may be longer
	resumeShared  = "shared"  // a shared watch can no longer serve the stream, but the API server can
	resumeUnread  = "unread"  // the stream was evicted while its client did not read; the client now reads again
	resumePlain   = "plain"   // the API server refused the parameters that kuberelay added; not a label
)

// loss describes how a stream has lost its API server.
type loss struct {
	err    error  // the error from reading the body
	cause  error  // why the attempt was cancelled, if it was
	reason string // see [resumeReason]
	served bool   // see [reader.served]
	// afterTimeout is set while a watch is renewed after its API server's normal timeout. A direct watch
	// would have ended then.
	afterTimeout bool
	// notBefore is the earliest time at which the next API server is asked.
	notBefore time.Time
	// refusal is set if the latest attempt to continue failed because the client has lost its access.
	refusal *localreply.Status
}

func newLoss(r *forward.Request, err, cause error) *loss {
	return &loss{err: err, cause: cause, reason: resumeReason(r, err, cause)}
}

// blamesServer reports whether the API server is at fault, so that the stream should be resumed at
// another one.
func (l *loss) blamesServer() bool {
	timedOut := l.afterTimeout && l.reason == resumeEnded
	return l.mayHaveRestarted() && l.reason != resumeUnread && !l.moved() && !timedOut
}

// allowsReturn reports whether the lost API server may still be better than one that is drained or unhealthy. A
// healthy server ends streams too, as for a slow client or a changed CRD.
func (l *loss) allowsReturn() bool {
	cannotContinue := l.reason == resumeDown || l.reason == resumeExpired || l.replayFailed()
	return l.served && !cannotContinue
}

// endedCleanly reports whether the API server, or a shared watch, has ended the stream as a direct one would end.
func (l *loss) endedCleanly() bool { return l.reason == resumeEnded || l.reason == resumeShared }

// moved reports whether kuberelay has ended a working watch, only to close its connection.
func (l *loss) moved() bool { return errors.Is(l.err, h2client.ErrMoved) }

// mayHaveRestarted reports whether the stream's server may have lost its state since the client's last event.
func (l *loss) mayHaveRestarted() bool { return l.reason != resumeShared && l.reason != resumePlain }

// routine reports whether the loss is part of normal operation, so that the resumption is neither
// delayed nor counted. When a shared watch is renewed, all its clients share one request.
func (l *loss) routine() bool { return l.reason == resumePlain || errors.Is(l.err, share.ErrRenewal) }

// replayFailed reports whether the API server has not sent again what the client already has.
func (l *loss) replayFailed() bool {
	return errors.Is(l.err, stream.ErrMismatch) || errors.Is(l.err, errNoReplay) || errors.Is(l.cause, errNoReplay)
}

// mayBeRevocation reports whether a kuberelay host may have ended the stream on purpose.
func (l *loss) mayBeRevocation() bool {
	return l.reason == resumeLost || l.reason == resumeEnded || l.reason == resumeShared || l.reason == resumeUnread
}

// MinResumeInterval is the minimum time from one API server accepting a stream until the next server is asked
// for it. Without this pause, a server that ends or aborts all watches would be asked in a tight loop.
const MinResumeInterval = time.Second

// interrupted decides whether a stream is resumed after reading has failed.
func (s *Stream) interrupted(err error) state {
	log := s.reader.log()
	if log != nil && errors.Is(err, errEndedEarly) && s.source.Cause() == nil {
		return s.logEnded(log)
	}
	log.stopReplayTimer()
	served := s.reader.served()
	if served && !errors.Is(err, stream.ErrRefused) {
		s.outages.refused = nil
	}
	l := newLoss(s.client.Request, err, s.source.Cause())
	if l.reason == "" {
		return s.giveUp(l)
	}
	if l.reason != resumeExpired { // otherwise the previous loss continues
		s.outages.afterTimeout = l.reason == resumeEnded && s.reader.reachedServerTimeout()
	}
	l.afterTimeout = s.outages.afterTimeout
	triesPreviousInstance := log != nil && l.replayFailed() && log.TryPrevious()
	if !triesPreviousInstance && s.outages.shouldGiveUp(l) {
		s.outages.begin(l)
		s.outages.end(resumeImpossible)
		return s.giveUp(l)
	}
	brokeAtOnce := !served && (l.reason == resumeLost || l.reason == resumeUnread)
	if l.reason == resumeEnded || brokeAtOnce {
		l.notBefore = s.reader.since.Add(MinResumeInterval)
	}
	l.served = served
	s.loss = l
	return resuming
}

// resumeReason returns why the stream has lost its API server, or "" if the client or kuberelay has
// ended the stream.
func resumeReason(r *forward.Request, err, cause error) string {
	switch {
	case r.Result.WriteFailed, r.HTTP.Context().Err() != nil, errors.Is(err, errDrained):
		return ""
	case errors.Is(err, stream.ErrMismatch), errors.Is(err, errNoReplay), errors.Is(cause, errNoReplay):
		return resumeLost
	case errors.Is(err, stream.ErrRefused):
		return resumeExpired
	case errors.Is(err, stream.ErrPlain):
		return resumePlain
	case errors.Is(cause, flight.ErrCut), errors.Is(cause, flight.ErrAbandoned), errors.Is(cause, forward.ErrSilent):
		return resumeDown
	case flight.Moves(cause):
		return moveReason(cause)
	case cause != nil:
		return ""
	case errors.Is(err, h2client.ErrEvicted):
		return resumeUnread
	case errors.Is(err, h2client.ErrMoved):
		return resumeDrained
	case errors.Is(err, share.ErrDetached):
		return resumeShared
	case errors.Is(err, errEndedEarly):
		return resumeEnded
	}
	return resumeLost
}

// moveReason returns why kuberelay has moved a stream.
func moveReason(cause error) string {
	ended, ok := errors.AsType[*flight.EndedError](cause)
	switch {
	case ok && ended.Reason == flight.CloseDrain:
		return resumeDrained
	case ok && ended.Reason == flight.CloseDown:
		return resumeDown
	}
	return resumeReload
}
