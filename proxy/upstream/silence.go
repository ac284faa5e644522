package upstream

import (
	"sync"
	"time"
)

// slowFor is how long a server counts as slow after a read was sent again in vain.
const slowFor = 10 * time.Minute

// catchUp is how long a server gets to answer its waiting reads after a probe has passed again:
// a short stall of the server looks like dead connections to the probes.
const catchUp = time.Second

// Silence has the evidence on whether an unanswered read waits for a slow server or on a dead
// connection. The zero value is ready, and safe for concurrent use.
type Silence struct {
	mu       sync.Mutex
	timeouts int       // of probes, in a row
	lost     time.Time // when connections were last found to be dead
	slow     time.Time // until when the server counts as slow
}

// NoteProbe takes in how a probe has ended, and reports whether older connections are dead. They
// are if the connection that the probes kept has fallen silent, and the next probe passes: that
// one uses a new connection. A server that is slow or paused lets the next probe wait too.
func (s *Silence) NoteProbe(timedOut, passed bool) (lost bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if timedOut {
		s.timeouts++
		return false
	}
	lost, s.timeouts = passed && s.timeouts == 1, 0
	if lost {
		s.lost = time.Now()
	}
	return lost
}

// NoteSlow notes that a read was sent over a new connection in vain. That refutes the probes.
func (s *Silence) NoteSlow() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.lost, s.slow = time.Time{}, time.Now().Add(slowFor)
}

// LostSince reports whether the probes have found connections dead after a time, and at least a
// second ago.
func (s *Silence) LostSince(t time.Time) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.lost.After(t) && time.Since(s.lost) >= catchUp
}

// Slow reports whether [Silence.NoteSlow] was called in the last ten minutes.
func (s *Silence) Slow() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return time.Now().Before(s.slow)
}
