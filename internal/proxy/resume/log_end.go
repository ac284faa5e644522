package resume

import (
	"cmp"
	"errors"
	"io"
	"net/http"
	"time"

	"github.com/kuberelay/kuberelay/internal/proxy/forward"
	"github.com/kuberelay/kuberelay/internal/run/guard"
	"github.com/kuberelay/kuberelay/proxy/stream"
)

// A log ends in order only when its container has ended. A clean end of the API server's response
// does not show that, so the kubelet is asked again: see [stream.Log.EndQuery].

const (
	// endPatience is how long a kubelet may take to end the last lines of a container that has ended.
	// A log whose kubelet is slower is resumed, and the time doubles, at most maxDoublings times.
	endPatience  = 500 * time.Millisecond
	maxDoublings = 5
	// maxDoubts is how often a log may be resumed only to end again without a new byte.
	maxDoubts = 2
	// maxLastLines bounds the bytes of a log's last lines that are compared.
	maxLastLines = 1 << 20
)

var (
	errStillOpen = errors.New("the last lines of the log do not end")
	errTooLong   = errors.New("the last lines of the log are too long to be compared")
	lastLinesDue = guard.At("last lines of a log")
)

// logEnded decides what a clean end of a log's response means.
func (s *Stream) logEnded(log *stream.Log) state {
	s.stopReplayTimer()
	s.confirm()
	if s.Result.Bytes > s.bytesAtStart {
		s.doubts = 0
	}
	q := search{stream: s}
	served := s.source.Upstream()
	s.resp.Body.Close()
	if q.renew() && s.containerEnded(log) {
		s.Result.Upstream = served
		return s.complete()
	}
	s.loss = &loss{err: errEndedEarly, reason: resumeEnded, notBefore: s.since.Add(MinResumeInterval)}
	return resuming
}

// containerEnded reports whether the container has ended, and the client has all of its log. The
// container's next life may have begun by now.
func (s *Stream) containerEnded(log *stream.Log) bool {
	doubts := s.doubts
	for _, previous := range []bool{false, true} {
		query, ok := log.EndQuery(time.Now(), previous)
		if !ok || s.source.Reopen(query) != nil {
			break
		}
		if code := s.source.Response().StatusCode; code != http.StatusOK {
			s.source.Discard()
			// The pod is gone, a pod that has no node yet has taken its name, or the kubelet says
			// that the container has no log any more.
			return !previous && (code == http.StatusNotFound || code == http.StatusNoContent || code == http.StatusBadRequest)
		}
		body, err := s.readLastLines(endPatience << min(doubts, maxDoublings))
		ended := err == nil || errors.Is(err, errTooLong)
		if err == nil && log.HasAll(body, previous) || ended && !previous && doubts >= maxDoubts {
			return true
		}
		s.doubts = doubts + 1
	}
	return false
}

// readLastLines reads and closes the current response. Any error but errTooLong means that the
// response has not come to a clean end in time.
func (s *Stream) readLastLines(patience time.Duration) ([]byte, error) {
	defer s.source.Discard()
	cancel := s.source.Canceler()
	defer lastLinesDue.After(patience, func() { cancel(errStillOpen) }).Stop()
	body, err := io.ReadAll(io.LimitReader(s.source.Response().Body, maxLastLines))
	if err != nil || len(body) < maxLastLines {
		return body, err
	}
	_, err = io.Copy(io.Discard, s.source.Response().Body)
	return nil, cmp.Or(err, errTooLong)
}

// openLog sends a log's first request. Before that it reads the preceding lines, if the log needs
// them.
func (s *Stream) openLog(log *stream.Log, query string) *forward.Failure {
	preceding, needed := log.PrecedingQuery()
	if !needed {
		return s.source.Open(query, nil)
	}
	if f := s.source.Open(preceding, nil); f != nil {
		return f
	}
	if s.source.Response().StatusCode != http.StatusOK {
		s.source.Discard() // the client gets the answer to its own request
	} else if body, err := s.readLastLines(forward.ResumeTimeout); err == nil {
		log.Preceding(body, time.Now())
	}
	return s.source.Repeat(query)
}
