package streaming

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
	resumeDown    = "down"    // the API server is DOWN
	resumeDrained = "drained" // an operator drains the API server
	resumeReload  = "reload"  // a reload replaced the credential, or how the cluster is reached
	resumeEnded   = "ended"   // the API server ended the stream before its time, as when it shuts down
	resumeExpired = "expired" // the API server's history is too short: another one's may be longer
	resumeShared  = "shared"  // a shared watch cannot serve the stream any longer; the API server can
	resumePlain   = "plain"   // the API server has refused what was added to the query; no loss, and not counted
)

// loss is how a stream has lost its API server.
type loss struct {
	err    error  // of reading
	cause  error  // of the attempt
	reason string // why the stream can go on elsewhere; "": it cannot
	// notBefore is the earliest time at which the next API server is asked.
	notBefore time.Time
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
	if l.reason = s.resumeReason(err, l.cause); l.reason == "" {
		return s.giveUp(l)
	}
	if l.reason == resumeEnded || l.reason == resumeLost && !served {
		l.notBefore = s.since.Add(MinResumeInterval)
	}
	s.loss = l
	return resuming
}

// resumeReason returns why the stream can go on elsewhere; "" if it cannot, since its end
// is the client's or kuberelay's.
func (s *Stream) resumeReason(err, cause error) string {
	switch {
	case s.Result.WriteFailed, s.HTTP.Context().Err() != nil, errors.Is(err, errDrained), errors.Is(err, stream.ErrMismatch), errors.Is(err, errNoReplay):
		return ""
	case errors.Is(err, stream.ErrRefused):
		// Each API server is asked, and one address may stand for several.
		if s.refused = append(s.refused, s.source.Upstream()); len(s.refused) >= max(2, s.Cluster.Pool.Eligible()) {
			return ""
		}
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
