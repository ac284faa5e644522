package resume

import (
	"errors"
	"time"

	"github.com/kuberelay/kuberelay/internal/proxy/forward"
	"github.com/kuberelay/kuberelay/proxy/flight"
	"github.com/kuberelay/kuberelay/proxy/share"
	"github.com/kuberelay/kuberelay/proxy/stream"
)

// Why a stream goes on elsewhere: a label of kuberelay_stream_resumes_total.
const (
	resumeLost    = "lost"    // the connection broke
	resumeDown    = "down"    // the API server is DOWN, or frozen
	resumeDrained = "drained" // an operator drains the API server
	resumeReload  = "reload"  // a reload replaced the credential, or how the cluster is reached
	resumeEnded   = "ended"   // the API server ended the stream before its time, as when it shuts down
	resumeExpired = "expired" // the API server's history is too short: another one's may be longer
	resumeShared  = "shared"  // a shared watch cannot serve the stream any longer; the API server can
	resumePlain   = "plain"   // the API server has refused what was added to the query; not a label
)

// loss is how a stream has lost its API server.
type loss struct {
	err    error  // of reading
	cause  error  // of the attempt
	reason string // see [Stream.resumeReason]
	// notBefore is the earliest time at which the next API server is asked.
	notBefore time.Time
}

// blamesServer reports whether the next API server should be another one.
func (l *loss) blamesServer() bool { return l.reason != resumeShared && l.reason != resumePlain }

// routine reports whether the stream goes on in the ordinary course of things, so that it is
// neither delayed nor counted. The clients of a shared watch that is renewed share one request.
func (l *loss) routine() bool { return l.reason == resumePlain || errors.Is(l.err, share.ErrRenewal) }

// mayBeRevocation reports whether a kuberelay host may have ended the stream on purpose.
func (l *loss) mayBeRevocation() bool {
	return l.reason == resumeLost || l.reason == resumeEnded || l.reason == resumeShared
}

// MinResumeInterval is the least time between two API servers of a stream, when the first has accepted
// the stream: a server that ends or breaks off all watches must not be asked without a pause.
const MinResumeInterval = time.Second

// interrupted decides whether a stream goes on elsewhere after its reading has failed.
func (s *Stream) interrupted(err error) state {
	s.stopReplayTimer()
	served := s.Result.Bytes > s.had || time.Since(s.since) >= MinResumeInterval
	if served && !errors.Is(err, stream.ErrRefused) {
		s.refused = nil
	}
	l := &loss{err: err, cause: s.source.Cause()}
	switch l.reason = s.resumeReason(err, l.cause); {
	case l.reason == "":
		return s.giveUp(l)
	case s.hopeless(l):
		s.beginOutage(l)
		s.endOutage(resumeImpossible)
		return s.giveUp(l)
	}
	if l.reason == resumeEnded || l.reason == resumeLost && !served {
		l.notBefore = s.since.Add(MinResumeInterval)
	}
	s.loss = l
	return resuming
}

// hopeless reports whether asking more API servers is of no use. A refusal is noted: each API
// server is asked once, and at least two times in all, since one address may stand for several.
func (s *Stream) hopeless(l *loss) bool {
	if l.reason == resumeExpired {
		s.refused = append(s.refused, s.source.Upstream())
		return len(s.refused) >= max(2, s.Cluster.Pool.Eligible())
	}
	return errors.Is(l.err, stream.ErrMismatch) || errors.Is(l.err, errNoReplay) || errors.Is(l.cause, errNoReplay)
}

// resumeReason returns why the stream has lost its API server; "" if the client or kuberelay has
// ended the stream.
func (s *Stream) resumeReason(err, cause error) string {
	switch {
	case s.Result.WriteFailed, s.HTTP.Context().Err() != nil, errors.Is(err, errDrained):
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
		if drained(cause) {
			return resumeDrained
		}
		return resumeReload
	case cause != nil:
		return ""
	case errors.Is(err, share.ErrDetached):
		return resumeShared
	case errors.Is(err, errEndedEarly):
		return resumeEnded
	}
	return resumeLost
}

// drained reports whether an operator drains the API server.
func drained(cause error) bool {
	ended, ok := errors.AsType[*flight.EndedError](cause)
	return ok && ended.Reason == flight.CloseDrain
}
