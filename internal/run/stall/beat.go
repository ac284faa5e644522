package stall

import (
	"cmp"
	"sync/atomic"
	"time"
)

// Subject groups the heartbeats of one component, such as gossip. The zero value monitors nothing.
type Subject struct {
	monitor *Monitor
	name    string
}

// Beat registers a heartbeat for the named part of the component, usually a goroutine. The heartbeat has no
// deadline until [Beat.Within] sets one. Call [Beat.End] when the part stops.
func (s Subject) Beat(part string) *Beat {
	if s.monitor == nil {
		return nil
	}
	b := &Beat{monitor: s.monitor, what: s.name, part: part}
	s.monitor.add(b)
	return b
}

// Beat is a heartbeat with a deadline. A part that misses the deadline is reported as stalled. The methods
// are safe for concurrent use, and do nothing on a nil Beat.
type Beat struct {
	monitor    *Monitor
	what, part string

	progressAt atomic.Int64 // the time of the last progress, on the monitor's clock
	due        atomic.Int64 // the deadline, on the same clock; zero if there is none
}

// Grace is the default of [Monitor.Grace]. It extends each deadline, to allow for scheduling, garbage
// collection and a busy machine.
const Grace = 10 * time.Second

// Within records progress, and sets the deadline for the next call to d from now, plus the grace period.
func (b *Beat) Within(d time.Duration) {
	if b == nil {
		return
	}
	now := b.monitor.clock.Load()
	b.progressAt.Store(now)
	b.due.Store(now + int64(d+cmp.Or(b.monitor.Grace, Grace)))
}

// Rest clears the deadline. Call it before a wait that may take any time.
func (b *Beat) Rest() {
	if b != nil {
		b.due.Store(0)
	}
}

// End stops monitoring the part.
func (b *Beat) End() {
	if b != nil {
		b.monitor.remove(b)
	}
}

// idle returns the time since the last progress if the deadline has passed, and zero otherwise.
func (b *Beat) idle(now int64) time.Duration {
	if due := b.due.Load(); due == 0 || now <= due {
		return 0
	}
	return time.Duration(now - b.progressAt.Load())
}
