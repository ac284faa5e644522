package h2client

import (
	"errors"
	"fmt"
	"time"

	"golang.org/x/net/http2"

	"github.com/kuberelay/kuberelay/internal/net/silence"
)

var (
	// ErrPingTimeout ends the streams of a connection whose ping is overdue.
	ErrPingTimeout = errors.New("the HTTP/2 connection is lost: the server does not respond to a ping")
	// ErrUnresponsive is the [ErrPingTimeout] of a connection that has received nothing for [silence.Limit].
	ErrUnresponsive = fmt.Errorf("%w for %v", ErrPingTimeout, silence.Limit)
)

// wakeTimeout is the timeout of the first ping after idle mode, in which pings are rare. Reads do not wait
// for that ping, which would double their latency. But a laptop may be on another network by then, so they
// are sent again if the ping times out.
const wakeTimeout = 500 * time.Millisecond

// check pings a quiet connection, and ends one that is lost or unused.
func (c *conn) check() {
	healthData := c.t.healthData()
	c.mu.Lock()
	defer c.unlock()
	c.endWaking()
	pingAfter := silence.PingAfter
	if c.idleMode = healthData.Resting && len(c.streams) == 0; c.idleMode {
		pingAfter = silence.RestingPingAfter
	}
	quiet := time.Since(c.lastFrame)
	if c.ended.Load() {
		return
	}
	switch {
	case !c.timeoutFrom.IsZero():
		// Pings are late in idle mode, which must not extend the limit.
		if wait := min(healthData.PingWait(c.timeoutFrom), silence.Limit-quiet); wait > 0 {
			c.timer.Reset(wait)
			return
		}
		if !healthData.AnsweringSince.IsZero() && !c.retired && c.t.OnLost != nil {
			c.callbacks = append(c.callbacks, c.t.OnLost)
		}
		c.giveUp()
	case len(c.streams) == 0 && time.Since(c.lastUsed) >= idleTimeout:
		c.end(errIdle)
	case quiet < pingAfter:
		c.timer.Reset(pingAfter - quiet)
	default:
		c.ping()
	}
}

// giveUp ends the streams of a connection whose ping has timed out, so that they can continue on another.
// Writes and committed responses cannot, so they wait for as long as they would with client-go. mu is held.
func (c *conn) giveUp() {
	left := time.Until(c.lastFrame.Add(silence.Limit))
	if left <= 0 || len(c.streams) == 0 {
		c.end(ErrUnresponsive)
		return
	}
	c.noNewStreams = true
	c.retired = true
	c.timer.Reset(left)
	for _, b := range c.streams {
		if !b.write && !b.committed.Load() {
			b.reset(http2.ErrCodeCancel, ErrPingTimeout)
		}
	}
}

// ping sends a PING frame. An early ping does not shorten the time for which the server may be
// unresponsive. mu is held.
func (c *conn) ping() {
	c.pingSent = time.Now()
	c.timeoutFrom = c.lastFrame.Add(max(silence.PingAfter, c.pingSent.Sub(c.lastFrame)))
	_ = c.framer.WritePing(false, [8]byte{})
	c.timer.Reset(silence.PingAfter)
	c.flush()
}

// ensurePing sends a ping unless one is outstanding. mu is held.
func (c *conn) ensurePing() {
	c.wake()
	if c.pingSent.IsZero() && !c.ended.Load() {
		c.ping()
	}
}

// wake takes the connection out of idle mode, if it is in it. mu is held.
func (c *conn) wake() {
	if c.idleMode && c.timeoutFrom.IsZero() && !c.ended.Load() {
		c.ping()
		c.waking = true
		c.timer.Reset(wakeTimeout)
	}
	c.idleMode = false
}

// endWaking has the reads sent again if nothing has arrived since [conn.wake]. mu is held.
func (c *conn) endWaking() {
	if !c.waking {
		return
	}
	c.waking = false
	for _, b := range c.streams {
		if !b.write {
			b.reset(http2.ErrCodeCancel, ErrRefused)
		}
	}
}

// overdue reports whether a new stream should avoid the connection until it responds to a ping. If so,
// overdue sends that ping.
func (c *conn) overdue() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.wake()
	late := c.needsAck
	if !late && !c.waking {
		late = time.Since(c.lastFrame) >= silence.PingOverdue
	}
	if late {
		c.ensurePing()
	}
	return late
}

// Ping reports whether any connection has received a frame after since. Those that have not get a ping, so
// that a later call can tell.
func (t *Transport) Ping(since time.Time) (received bool) {
	for _, c := range t.connections() {
		c.mu.Lock()
		if received = c.lastFrame.After(since) && !c.ended.Load(); !received {
			c.ensurePing()
		}
		c.mu.Unlock()
		if received {
			break
		}
	}
	return received
}

// RequirePing keeps new streams off each open connection until it has acknowledged a ping.
func (t *Transport) RequirePing() {
	for _, c := range t.connections() {
		c.mu.Lock()
		c.needsAck = true
		c.ensurePing()
		c.mu.Unlock()
	}
}
