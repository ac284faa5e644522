package portforward

import (
	"errors"
	"net/http"
	"time"

	"github.com/kuberelay/kuberelay/internal/run/guard"
)

// A node distributes a session's frames to five workers by stream ID, and a worker waits until
// the data of its frame has been read. Up to Kubernetes 1.31 (containerd 1.6 and 1.7), the
// streaming library neither reads nor resets the stream of a failed connection. Unread data
// then blocks a worker for good, and with it every fifth stream.
//
// client-go therefore closes the session after any failure. That also ends healthy connections,
// for example whenever PostgreSQL resets one. Here the session is checked first, and closed only
// if a worker does not respond.
const (
	nodeWorkers = 5
	// checkAfter delays a check, so that several failures share it, and a session that closes meanwhile needs none.
	checkAfter          = time.Second
	defaultCheckTimeout = 10 * time.Second
)

var (
	errBlocked = errors.New("the node stopped reading after a failed connection to pod")

	sessionCheckGuard = guard.At("forward: check of a session")
)

// scheduleCheck is called when the node may have left data unread.
func (s *session) scheduleCheck() {
	s.checked.Store(true)
	if s.checkDue.CompareAndSwap(false, true) {
		sessionCheckGuard.After(checkAfter, s.check)
	}
}

// check sends one stream to each worker. The streams name no port, so the node rejects them
// without connecting to the pod. If a new connection takes the stream ID of a blocked worker in
// between, that connection stalls, and session.await schedules another check.
func (s *session) check() {
	s.checkDue.Store(false)
	if s.lost() {
		return
	}
	if s.heldUp() { // the replies would wait behind the data for a slow client
		s.scheduleCheck()
		return
	}
	answered := make(chan struct{}, nodeWorkers)
	for range nodeWorkers {
		openStreamsGuard.Go(func() {
			stream, _ := s.create(http.Header{"Streamtype": {"error"}, "Requestid": {s.nextRequestID()}})
			streams{errors: stream}.discard()
		}, func() { answered <- struct{}{} })
	}
	timeout := time.After(s.checkTimeout)
	for range nodeWorkers {
		select {
		case <-answered:
		case <-s.spdy.CloseChan():
			return
		case <-timeout:
			if s.heldUp() {
				s.scheduleCheck()
				return
			}
			s.blocked.Store(true)
			s.close()
			return
		}
	}
}
