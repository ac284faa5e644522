// Package logthrottle rate-limits log lines that clients or failures could cause thousands of times.
package logthrottle

import (
	"maps"
	"sync"
	"time"
)

// Interval is the minimum time between two log lines about the same thing.
const Interval = 10 * time.Second

// Throttle decides which log lines are written. The zero value is ready, and
// safe for concurrent use.
type Throttle struct {
	// Max bounds how many different things are logged within an [Interval].
	// Zero means no bound; use that only if their number is small.
	Max int

	mu   sync.Mutex
	last map[string]*line // by subject; guarded by mu
}

// line records the last log line about a subject.
type line struct {
	at      time.Time
	skipped int // since then
}

// Due reports whether to log a line about a subject now, and if so, how many
// were skipped since the last one.
func (t *Throttle) Due(about string, now time.Time) (skipped int, due bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if l := t.last[about]; l != nil {
		if now.Sub(l.at) < Interval {
			l.skipped++
			return 0, false
		}
		skipped = l.skipped
		l.at = now
		l.skipped = 0
		return skipped, true
	}
	if t.Max > 0 && len(t.last) >= t.Max {
		maps.DeleteFunc(t.last, func(_ string, l *line) bool { return now.Sub(l.at) >= Interval })
		if len(t.last) >= t.Max {
			return 0, false
		}
	}
	if t.last == nil {
		t.last = make(map[string]*line)
	}
	t.last[about] = &line{at: now}
	return 0, true
}
