package resume

import (
	"cmp"
	"errors"
	"io"
	"net/http"
	"time"

	"github.com/kuberelay/kuberelay/internal/run/backoff"
	"github.com/kuberelay/kuberelay/internal/run/guard"
	"github.com/kuberelay/kuberelay/proxy/forward"
)

// A client must see a clean end of a log only if the container has terminated. But an API server also ends
// the response cleanly when it loses the kubelet. So after each clean end, the last lines are requested
// again: see [stream.Log.EndQuery]. That response can lose the kubelet too, so the log stays open while the
// pod's status says that the container is running, and the request is then repeated.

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
	// statusTimeout bounds the wait for the pod's status, which stays "running" if the node cannot report, or
	// does not follow logs.
	statusTimeout = 5 * time.Second
	// statusLag is how long the status of a terminated container may normally say "running". Only after that time
	// are the last lines requested along with each read of the pod.
	statusLag = 2 * time.Second
	// minStatusPause and maxStatusPause bound the pause between two reads of the pod. They keep the requests few,
	// since many logs may end at once, and each request counts towards the client's rate limit.
	minStatusPause = 260 * time.Millisecond
	maxStatusPause = 500 * time.Millisecond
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
	if s.logComplete(log) {
		s.client.Result.Upstream = from
		return s.complete()
	}
	s.loss = &loss{err: errEndedEarly, reason: resumeEnded, served: served, notBefore: s.reader.since.Add(MinResumeInterval)}
	return resuming
}

// ending is what the last lines of a log show.
type ending uint8

const (
	// notEnded means that the container is running, or that the client may lack lines.
	notEnded ending = iota
	// unchecked means that the request for the last lines has failed.
	unchecked
	// seemsEnded means that the client has the last lines of the current instance, and that their response has
	// ended. It also ends if the kubelet is lost.
	seemsEnded
	// hasEnded means that the client's instance has been replaced or removed.
	hasEnded
)

// logComplete reports whether the container has terminated and the client has all of its log.
func (s *Stream) logComplete(log *followedLog) bool {
	began := time.Now()
	if !s.client.renew() {
		return false
	}
	if end := log.checkEnd(); end != seemsEnded {
		return end == hasEnded
	}
	// A kuberelay that follows the log through this one waits for the status itself. Its checks must end at once.
	clientChecks := s.client.isKuberelay() && log.HasStamps()
	if clientChecks || !s.client.Permit.AllowsPod() {
		return true
	}
	return s.awaitStatus(log, began)
}

// awaitStatus is logComplete for a log that has seemed to end at the given time.
func (s *Stream) awaitStatus(log *followedLog, began time.Time) bool {
	deadline := began.Add(statusTimeout)
	status := log.readStatus(deadline)
	for status == instanceRunning && time.Now().Before(deadline) {
		pause := min(max(minStatusPause, time.Since(began)), maxStatusPause, time.Until(deadline))
		if !sleep(s.client.HTTP.Context(), pause) {
			return false
		}
		status = log.readStatus(deadline)
		switch {
		case status == instanceRunning && time.Since(began) < statusLag:
			continue
		case status == instanceReplaced && log.Unmarked():
			return true // without a line, a check could not tell the instances apart
		case !s.client.renew():
			return false
		}
		switch log.checkEnd() {
		case hasEnded:
			return true
		case unchecked:
			return status != instanceRunning
		case notEnded:
			return false
		case seemsEnded:
		}
	}
	return true
}

// instanceStatus is what a pod's status says of the container instance that the client follows.
type instanceStatus uint8

const (
	// instanceRunning also stands for an API server that fails to tell.
	instanceRunning instanceStatus = iota
	// instanceStopped also stands for a client that is throttled, or may not get the pod.
	instanceStopped
	// instanceReplaced means that a later instance has started.
	instanceReplaced
)

func (l *followedLog) readStatus(deadline time.Time) instanceStatus {
	timeout := time.Until(deadline)
	if timeout <= 0 {
		return instanceRunning
	}
	var p pod
	if _, err := l.source.Pod(&p, timeout); err != nil && !errors.Is(err, forward.ErrRetryAfter) {
		return instanceRunning
	}
	c, found := p.container(l.container)
	previous, known := p.instanceAt(l.began, l.container)
	switch {
	case found && (previous || !known):
		return instanceReplaced
	case c.State.Running != nil:
		return instanceRunning
	}
	return instanceStopped
}

// checkEnd requests the last lines. The container may have restarted since, so its previous instance is checked
// too.
func (l *followedLog) checkEnd() ending {
	inconclusive := l.inconclusive
	end := unchecked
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
			if gone && !previous {
				return hasEnded
			}
			break
		}
		body, err := l.readLastLines(backoff.Exponential(eofTimeout, maxEOFTimeout, inconclusive))
		hasAll := err == nil && l.HasAll(body, previous)
		ended := err == nil || errors.Is(err, errTooLong)
		if hasAll || ended && !previous && inconclusive >= maxInconclusive {
			if previous || l.Previous() {
				return hasEnded
			}
			return seemsEnded
		}
		l.inconclusive = inconclusive + 1
		end = notEnded
	}
	return end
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
