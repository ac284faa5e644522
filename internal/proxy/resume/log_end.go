package resume

import (
	"cmp"
	"errors"
	"io"
	"net/http"
	"time"

	"github.com/kuberelay/kuberelay/internal/backoff"
	"github.com/kuberelay/kuberelay/internal/proxy/forward"
	"github.com/kuberelay/kuberelay/internal/run/guard"
)

// A log ends in order only when its container has ended. A clean end of the API server's response
// does not show that, so the kubelet is asked again: see [stream.Log.EndQuery].

const (
	// endPatience is how long a kubelet may take to end the last lines of a container that has ended.
	// A log whose kubelet is slower is resumed, and the time doubles up to maxEndPatience.
	endPatience    = 500 * time.Millisecond
	maxEndPatience = 16 * time.Second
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
func (s *Stream) logEnded(log *followedLog) state {
	served := s.source.Upstream()
	log.stopReplayTimer()
	s.outages.confirm()
	if s.reader.progressed() {
		log.doubts = 0
	}
	s.reader.resp.Body.Close()
	if s.client.renew() && log.containerEnded() {
		s.client.Result.Upstream = served
		return s.complete()
	}
	s.loss = &loss{err: errEndedEarly, reason: resumeEnded, notBefore: s.reader.since.Add(MinResumeInterval)}
	return resuming
}

// containerEnded reports whether the container has ended, and the client has all of its log. The
// container's next life may have begun by now.
func (l *followedLog) containerEnded() bool {
	doubts := l.doubts
	for _, previous := range []bool{false, true} {
		query, ok := l.EndQuery(time.Now(), previous)
		if !ok || l.source.Reopen(query) != nil {
			break
		}
		if code := l.source.Response().StatusCode; code != http.StatusOK {
			l.source.Discard()
			// The pod is gone, a pod that has no node yet has taken its name, or the kubelet says
			// that the container has no log any more.
			return !previous && (code == http.StatusNotFound || code == http.StatusNoContent || code == http.StatusBadRequest)
		}
		body, err := l.readLastLines(backoff.Exponential(endPatience, maxEndPatience, doubts))
		ended := err == nil || errors.Is(err, errTooLong)
		if err == nil && l.HasAll(body, previous) || ended && !previous && doubts >= maxDoubts {
			return true
		}
		l.doubts = doubts + 1
	}
	return false
}

// readLastLines reads and closes the current response. Any error but errTooLong means that the
// response has not come to a clean end in time.
func (l *followedLog) readLastLines(patience time.Duration) ([]byte, error) {
	defer l.source.Discard()
	cancel := l.source.Canceler()
	defer lastLinesDue.After(patience, func() { cancel(errStillOpen) }).Stop()
	body, err := io.ReadAll(io.LimitReader(l.source.Response().Body, maxLastLines))
	if err != nil || len(body) < maxLastLines {
		return body, err
	}
	_, err = io.Copy(io.Discard, l.source.Response().Body)
	return nil, cmp.Or(err, errTooLong)
}

// open sends a log's first request. Before that it reads the preceding lines, if the log needs
// them.
func (l *followedLog) open(query string) *forward.Failure {
	preceding, needed := l.PrecedingQuery()
	if !needed {
		return l.source.Open(query, nil)
	}
	if f := l.source.Open(preceding, nil); f != nil {
		return f
	}
	if l.source.Response().StatusCode != http.StatusOK {
		l.source.Discard() // the client gets the answer to its own request
	} else if body, err := l.readLastLines(forward.ResumeTimeout); err == nil {
		l.Preceding(body, time.Now())
	}
	return l.source.Repeat(query)
}
