package silence

import (
	"sync"
	"time"
)

// slowFor is how long a server counts as slow after repeating a read over a new connection did not
// help.
const slowFor = 10 * time.Minute

// catchUp is how long a server gets to answer its waiting reads after a probe has passed again. The
// wait is needed because the probes cannot tell a short stall of the server from dead connections.
const catchUp = time.Second

// Reads has the evidence on whether an unanswered read waits for a slow server or on a dead
// HTTP/1.1 connection, which has no pings. The zero value is ready, and safe for concurrent use.
type Reads struct {
	mu       sync.Mutex
	timeouts int       // how many probes in a row have timed out
	lost     time.Time // when connections were last found to be dead
	slow     time.Time // until when the server counts as slow

	client   string    // whose read was last repeated in vain
	repeated time.Time // when that was
}

// NoteProbe records the result of a probe, and reports whether older connections are dead. That is
// assumed if one probe times out on the probes' existing connection, and the next one is answered on a
// new connection. At a server that is slow or paused, the next probe times out too.
func (s *Reads) NoteProbe(timedOut, answered bool) (lost bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if timedOut {
		s.timeouts++
		return false
	}
	lost, s.timeouts = answered && s.timeouts == 1, 0
	if lost {
		s.lost = time.Now()
	}
	return lost
}

// NoteSlow records that repeating a read over a new connection did not help. This overrides the
// probes' finding that connections are dead.
func (s *Reads) NoteSlow() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.lost, s.slow = time.Time{}, time.Now().Add(slowFor)
}

// LostSince reports whether the probes have found connections dead after a time, and at least a
// second ago.
func (s *Reads) LostSince(t time.Time) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.lost.After(t) && time.Since(s.lost) >= catchUp
}

// Slow reports whether [Reads.NoteSlow] was called in the last ten minutes.
func (s *Reads) Slow() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return time.Now().Before(s.slow)
}

// NoteSlowFor is [Reads.NoteSlow] for one client, whose reads may be slow for a reason of its own. The
// server counts as slow for everybody if a second client finds it so within ten minutes.
func (s *Reads) NoteSlowFor(client string) {
	s.mu.Lock()
	confirmed := client != s.client && time.Since(s.repeated) < slowFor
	s.client, s.repeated = client, time.Now()
	s.mu.Unlock()
	if confirmed {
		s.NoteSlow()
	}
}

// RepeatMayHelp reports whether a client's unanswered read should be repeated over a new connection.
// That is so if the probes have found connections dead since it was sent. A cheap read is also repeated
// unless the server is known to be slow.
func (s *Reads) RepeatMayHelp(client string, sent time.Time, cheap bool) bool {
	var repeated time.Time
	s.mu.Lock()
	if client == s.client {
		repeated = s.repeated
	}
	s.mu.Unlock()
	return s.LostSince(sent) && s.LostSince(repeated) || cheap && !s.Slow() && time.Since(repeated) >= slowFor
}
