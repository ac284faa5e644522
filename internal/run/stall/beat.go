package stall

import (
	"cmp"
	"sync/atomic"
	"time"
)

// Subject is what the beats of several goroutines belong to, such as gossip.
// Beats of the zero value do nothing.
type Subject struct {
	monitor *Monitor
	name    string
}

// Beat begins to monitor a part of the subject, which is idle at first. The
// caller, usually the goroutine itself, calls [Beat.End] when the part ends.
func (s Subject) Beat(part string) *Beat {
	if s.monitor == nil {
		return nil
	}
	b := &Beat{monitor: s.monitor, what: s.name, part: part}
	s.monitor.add(b)
	return b
}

// Beat is how one part reports progress. Its methods may be called from any
// goroutine, and do nothing on a nil Beat.
type Beat struct {
	monitor    *Monitor
	what, part string

	moved atomic.Int64 // on the monitor's clock
	due   atomic.Int64 // likewise; zero while it is idle
}

// Grace is added to the time given to [Beat.Within], to allow for scheduling,
// garbage collection and a busy machine, unless the monitor has its own.
const Grace = 10 * time.Second

// Within reports progress, and promises more within d.
func (b *Beat) Within(d time.Duration) {
	if b == nil {
		return
	}
	now := b.monitor.clock.Load()
	b.moved.Store(now)
	b.due.Store(now + int64(d+cmp.Or(b.monitor.Grace, Grace)))
}

// Rest reports that the part is idle until something happens, which may take
// any time.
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

// idle is how long the part has made no progress; zero if it is not overdue.
func (b *Beat) idle(now int64) time.Duration {
	if due := b.due.Load(); due == 0 || now <= due {
		return 0
	}
	return time.Duration(now - b.moved.Load())
}
