package balancer

import (
	"math"
	"sync"
	"sync/atomic"
	"time"
)

// Member describes one upstream for [Pool.Set].
type Member[T any] struct {
	ID    string
	Value T
	Class Class
	// Preferred makes the sticky policy bind new clients to this member rather than to equally healthy
	// ones.
	Preferred bool
}

// MemberStatus describes one upstream for the status.
type MemberStatus struct {
	ID       string
	Draining bool
	Breaker  BreakerState
	InFlight int64 // short requests
	Streams  int64
	Clients  int     // bound to it by the sticky policy; 0 under other policies
	Weight   float64 // 1, or less during slow start

	Latency time.Duration // the median of its samples from [Pool.ObserveLatency]; 0 if there are none
}

// member holds an upstream's mutable state, which all snapshots of the pool share.
type member struct {
	id      string
	breaker *breaker
	*counts

	readySince atomic.Int64 // when it entered the best tier by the pool's clock, or notReady
	avoidance  avoidance
	lastPlaced atomic.Uint64 // the latest identity that was bound to it as a preferred member

	latencies atomic.Pointer[latencies] // written under Pool.mu

	pauseMu      sync.Mutex               // guards the deadlines below, which use the pool's clock
	pausedUntil  time.Duration            // see [Pool.Pause]
	clientPauses map[*Claim]time.Duration // see [Pool.PauseFor]
}

// notReady is later than any time.
const notReady = math.MaxInt64

// counts holds the numbers of an upstream's open requests, which can outlive its member.
type counts struct{ inFlight, streams atomic.Int64 }

// count returns the in-flight counter for streams or for short requests.
func (c *counts) count(stream bool) *atomic.Int64 {
	if stream {
		return &c.streams
	}
	return &c.inFlight
}

func (c *counts) idle() bool { return c.inFlight.Load() == 0 && c.streams.Load() == 0 }

// entry is a member in one snapshot of the pool. It does not change once the
// snapshot is published.
type entry[T any] struct {
	*member
	tag             tag // identifies the member in sticky bindings
	preferred       bool
	value           T
	class           Class
	version         Version
	draining        bool
	wasDown         bool          // the member was Down, and has not been Ready since
	slowStartEnd    time.Duration // the end of slow start
	slowStartWindow time.Duration // the total duration of slow start
}

// The tiers, best first. A member with an open breaker is still used if there is no other, so the
// last upstream is never ejected.
const (
	tierReady = iota
	tierSuspect
	tierDegraded
	tierOpen
)

// tier returns the entry's rank, where lower is better. ok is false for a member that gets no
// requests.
func (e *entry[T]) tier() (rank int, ok bool) {
	state := e.breaker.state()
	switch {
	case e.class >= Down:
		return 0, false
	case state == BreakerOpen:
		return tierOpen, true
	case e.draining || e.class == Degraded:
		return tierDegraded, true
	case e.class == Suspect || state == BreakerHalfOpen:
		return tierSuspect, true
	}
	return tierReady, true
}
