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

// A client must see a clean end of a log only if the container has terminated. But an API server also ends
// the response cleanly when it loses the kubelet. So after each clean end, the last lines are requested
// again: see [stream.Log.EndQuery].

const (
	// eofTimeout bounds the wait for EOF on a terminated container's log. If it expires, the log is resumed,
	// and the next check waits twice as long, up to maxEOFTimeout.
	eofTimeout    = 500 * time.Millisecond
	maxEOFTimeout = 16 * time.Second
	// maxInconclusive is the number of inconclusive checks after which EOF alone shows that the container has
	// terminated, even if the last lines do not match the client's.
	maxInconclusive = 2
	// maxLastLines bounds the bytes of a log's last lines that are compared.
	maxLastLines = 1 << 20
)

var (
	errStillOpen  = errors.New("the last lines of the log do not end")
	errTooLong    = errors.New("the last lines of the log are too long to be compared")
	eofTimerGuard = guard.At("last lines of a log")
)

// logEnded handles EOF on a log: it completes the stream if the container has terminated, and otherwise
// resumes it.
func (s *Stream) logEnded(log *followedLog) state {
	from := s.source.Upstream()
	served := s.reader.served()
	log.stopReplayTimer()
	s.outages.confirm()
	if s.reader.progressed() {
		log.inconclusive = 0
	}
	s.reader.resp.Body.Close()
	if s.client.renew() && log.containerEnded() {
		s.client.Result.Upstream = from
		return s.complete()
	}
	s.loss = &loss{err: errEndedEarly, reason: resumeEnded, served: served, notBefore: s.reader.since.Add(MinResumeInterval)}
	return resuming
}

// containerEnded reports whether the container has terminated and the client has all of its log. The
// container may have restarted since, so its previous instance is checked too.
func (l *followedLog) containerEnded() bool {
	inconclusive := l.inconclusive
	for _, previous := range []bool{false, true} {
		query, ok := l.EndQuery(time.Now(), previous)
		if !ok || l.source.Reopen(query) != nil {
			break
		}
		if code := l.source.Response().StatusCode; code != http.StatusOK {
			l.source.Discard()
			// 404: the pod is gone. 204: an unscheduled pod has replaced it. 400: the kubelet no longer has
			// the log.
			gone := code == http.StatusNotFound || code == http.StatusNoContent || code == http.StatusBadRequest
			return gone && !previous
		}
		body, err := l.readLastLines(backoff.Exponential(eofTimeout, maxEOFTimeout, inconclusive))
		if err == nil && l.HasAll(body, previous) {
			return true
		}
		ended := err == nil || errors.Is(err, errTooLong)
		if ended && !previous && inconclusive >= maxInconclusive {
			return true
		}
		l.inconclusive = inconclusive + 1
	}
	return false
}

// readLastLines reads and closes the current response. Any error but errTooLong means that the
// response has not come to a clean end in time.
func (l *followedLog) readLastLines(timeout time.Duration) ([]byte, error) {
	defer l.source.Discard()
	cancel := l.source.Canceler()
	defer eofTimerGuard.After(timeout, func() { cancel(errStillOpen) }).Stop()
	body, err := io.ReadAll(io.LimitReader(l.source.Response().Body, maxLastLines))
	if err != nil || len(body) < maxLastLines {
		return body, err
	}
	_, err = io.Copy(io.Discard, l.source.Response().Body)
	return nil, cmp.Or(err, errTooLong)
}

// open sends a log's first request. Before that it reads the preceding lines, if they are needed to resume
// it: see [stream.Log.PrecedingQuery].
func (l *followedLog) open(query string) *forward.Failure {
	preceding, needed := l.PrecedingQuery()
	if !needed {
		return l.source.Open(query, nil)
	}
	if f := l.source.Open(preceding, nil); f != nil {
		return f
	}
	if l.source.Response().StatusCode != http.StatusOK {
		l.source.Discard() // the client gets the response to its own request
	} else if body, err := l.readLastLines(forward.ResumeTimeout); err == nil {
		l.Preceding(body, time.Now())
	}
	return l.source.Repeat(query)
}
