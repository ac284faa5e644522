package silence

import (
	"sync"
	"time"
)

// slowTTL is how long a server is considered slow after retrying a read on a new connection did not
// help.
const slowTTL = 10 * time.Minute

// recoveryGrace is how long pending reads may still take after probes succeed again. Probes cannot
// distinguish dead connections from a brief stall, after which the server would respond.
const recoveryGrace = time.Second

// Reads decides whether to retry a hanging read on a new connection. That helps if the connection is
// dead, but only adds load if the server is slow. HTTP/1.1 has no pings, so Reads infers the cause
// from probes and earlier retries. The zero value is ready to use, and safe for concurrent use.
type Reads struct {
	mu        sync.Mutex
	timeouts  int       // how many probes in a row have timed out
	lostAt    time.Time // when connections were last found to be dead
	slowUntil time.Time // until when the server counts as slow

	client    string    // the last client whose retry did not help
	retriedAt time.Time // the time of that retry
}

// NoteProbe records a probe result, and reports whether existing connections are presumed dead. They
// are if exactly one probe timed out and the next, on a new connection, got a response. If the server
// were slow or paused, the second probe would have timed out too.
func (s *Reads) NoteProbe(timedOut, responded bool) (lost bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if timedOut {
		s.timeouts++
		return false
	}
	lost = responded && s.timeouts == 1
	s.timeouts = 0
	if lost {
		s.lostAt = time.Now()
	}
	return lost
}

// NoteLost records that an HTTP/2 connection has died although the server responds to its probes. The
// HTTP/1.1 connections of that time are then presumed dead too.
func (s *Reads) NoteLost() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.lostAt = time.Now()
}

// NoteSlow records that repeating a read over a new connection did not help. This overrides the
// probes' finding that connections are dead.
func (s *Reads) NoteSlow() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.lostAt = time.Time{}
	s.slowUntil = time.Now().Add(slowTTL)
}

// LostSince reports whether probes detected dead connections after t, and at least a second ago.
func (s *Reads) LostSince(t time.Time) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.lostAt.After(t) && time.Since(s.lostAt) >= recoveryGrace
}

// Slow reports whether [Reads.NoteSlow] was called in the last ten minutes.
func (s *Reads) Slow() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return time.Now().Before(s.slowUntil)
}

// NoteSlowFor records that repeating a client's read over a new connection did not help. This affects
// only that client, whose reads may just be expensive. If a second client reports the same within
// ten minutes, it calls [Reads.NoteSlow], which affects all clients.
func (s *Reads) NoteSlowFor(client string) {
	s.mu.Lock()
	confirmed := client != s.client && time.Since(s.retriedAt) < slowTTL
	s.client = client
	s.retriedAt = time.Now()
	s.mu.Unlock()
	if confirmed {
		s.NoteSlow()
	}
}

// RepeatMayHelp reports whether to retry a client's pending read on a new connection. It returns true
// if probes have detected dead connections since the read was sent. For a cheap read, which costs the
// server little work, it also returns true unless the server is known to be slow.
func (s *Reads) RepeatMayHelp(client string, sent time.Time, cheap bool) bool {
	var retriedAt time.Time
	s.mu.Lock()
	if client == s.client {
		retriedAt = s.retriedAt
	}
	s.mu.Unlock()
	connectionLost := s.LostSince(sent) && s.LostSince(retriedAt)
	knownSlow := s.Slow() || time.Since(retriedAt) < slowTTL
	worthRetrying := cheap && !knownSlow
	return connectionLost || worthRetrying
}
