package passthrough

import (
	"sync/atomic"
	"time"
)

// Activity is what the connections to one server show of its health. It is safe for concurrent use.
type Activity struct {
	created  time.Time
	open     atomic.Int64
	received atomic.Int64 // a duration since created, so that setting the clock has no effect
}

// NewActivity returns the Activity of a server without connections.
func NewActivity() *Activity { return &Activity{created: time.Now()} }

// Load reports whether the server has connections, and the time since which it has sent nothing on any.
func (a *Activity) Load() (open bool, received time.Time) {
	return a.open.Load() > 0, a.created.Add(time.Duration(a.received.Load()))
}

func (a *Activity) receive() { a.received.Store(int64(time.Since(a.created))) }
