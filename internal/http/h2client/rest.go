package h2client

import (
	"time"

	"golang.org/x/net/http2"
)

// While the proxy rests, a connection without streams gets few pings. The first reads afterwards
// take it on trust, since waiting for a ping would double their time. But a laptop may be on another
// network by then. So a ping goes with them, and if that stays unanswered for trustFor, they are
// sent again, as if they had found the connection overdue.

const trustFor = 500 * time.Millisecond

// rouse ends a connection's rest. mu is held.
func (c *conn) rouse() {
	if c.resting = false; !c.pinged.IsZero() || c.ended.Load() {
		return
	}
	c.ping()
	c.flush()
	c.trusted = time.Now().Add(trustFor)
	c.timer.Reset(trustFor)
}

// endTrust takes the reads back that the server has shown no sign of receiving. mu is held.
func (c *conn) endTrust() {
	unanswered := !c.trusted.IsZero() && !c.pinged.IsZero()
	if c.trusted = (time.Time{}); !unanswered {
		return
	}
	for _, b := range c.streams {
		if !b.write {
			b.reset(http2.ErrCodeCancel, ErrRefused)
		}
	}
}
