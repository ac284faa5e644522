package h2client

import (
	"time"

	"github.com/kuberelay/kuberelay/internal/run/guard"
)

// alarm is one timer for the deadlines of all streams of a connection. Setting a timer for each request would
// often wake another thread. The alarm is not withdrawn when a stream ends, so its func has to look at what
// is due, and set it again for the rest. The connection's mutex guards it.
type alarm struct {
	timer *time.Timer
	at    time.Time // zero: it is not set
}

// newAlarm returns an alarm that calls f with the connection's mutex held.
func (c *conn) newAlarm(place *guard.Place, f func(now time.Time)) *alarm {
	a := new(alarm)
	a.timer = place.After(time.Hour, func() {
		c.mu.Lock()
		defer c.unlock()
		a.at = time.Time{}
		f(time.Now())
	})
	a.timer.Stop()
	return a
}

// setBy makes the alarm go off at t, unless it is set for an earlier time.
func (a *alarm) setBy(t time.Time) {
	if a.at.IsZero() || t.Before(a.at) {
		a.at = t
		a.timer.Reset(time.Until(t))
	}
}
