package h2client

import (
	"context"
	"errors"
	"sync/atomic"
	"time"
)

// A load balancer may keep the connections of a backend that it has taken out, such as an API server without
// etcd. That backend still responds to pings. So a connection on which a request fails slowly is replaced, which
// lets the load balancer choose again. The cause may also be a slow webhook or an impatient client. So
// replacements are rare, and the old connection is given up only when the new one is open.

const (
	// slowFailure is how long a request must have waited for its headers.
	slowFailure = 2 * time.Second
	// replaceInterval is the least time between two replacements.
	replaceInterval = 10 * time.Second
	// maxReplaced is how many replaced connections keep all their watches.
	maxReplaced = 3
	// maxLingering is the number of replaced connections with streams at which no other is replaced.
	maxLingering = 8
)

// ReplacementWait is how long requests wait for the new connection, before they use the old one.
const ReplacementWait = time.Second

// ErrMoved ends a watch that keeps a replaced connection open. See [Request.Movable].
var ErrMoved = errors.New("the watch has to continue on a newer connection")

// ReplaceLimit decides which failures replace a connection. The zero value is ready, and safe for concurrent use.
type ReplaceLimit struct{ last atomic.Pointer[time.Time] }

// Allow reports whether to replace the connection of a request that was sent at the given time, and has just
// failed. If so, it counts that replacement.
func (l *ReplaceLimit) Allow(sent time.Time) bool {
	now, last := time.Now(), l.last.Load()
	due := now.Sub(sent) >= slowFailure && (last == nil || now.Sub(*last) >= replaceInterval)
	return due && l.last.CompareAndSwap(last, new(now))
}

// replaceIfSlow is called when a request has ended without a response, or with a 5xx. No lock is held.
func (b *Body) replaceIfSlow() {
	c, t := b.c, b.c.t
	c.mu.Lock()
	inUse, sent := !c.noNewStreams, b.upload.lastSent
	c.mu.Unlock()
	if !inUse || len(t.lingering()) >= maxLingering || !t.replacements.Allow(sent) {
		return
	}
	evidence := t.evidence()
	t.mu.Lock()
	defer t.mu.Unlock()
	if !t.closed {
		t.beginDial(evidence)
		t.dialing.replaces = c
	}
}

// awaitReplacement delays a watch while a connection is being replaced, unless that is slow.
func (t *Transport) awaitReplacement(ctx context.Context) {
	t.mu.Lock()
	d := t.dialing
	replacing := d != nil && d.replaces != nil
	t.mu.Unlock()
	if replacing {
		select {
		case <-d.done:
		case <-time.After(time.Until(d.began.Add(ReplacementWait))):
		case <-ctx.Done():
		}
	}
}

// retire drains a connection whose replacement is open, and all others, which may lead to the same backend.
// Watches would keep any number of replaced connections open, so those of the oldest ones are moved.
func (t *Transport) retire(old, next *conn) {
	old.replaced.Store(true)
	for _, c := range t.connections() {
		if c != next {
			Conn{c}.Drain()
		}
	}
	replaced := t.lingering()
	for _, c := range replaced[:max(0, len(replaced)-maxReplaced)] {
		c.moveWatches()
	}
}

// lingering returns the replaced connections that watches or followed logs keep open, the oldest first.
func (t *Transport) lingering() (conns []*conn) {
	for _, c := range t.connections() {
		if c.replaced.Load() && c.hasLongStreams() {
			conns = append(conns, c)
		}
	}
	return conns
}

func (c *conn) hasLongStreams() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, b := range c.streams {
		if !b.short {
			return true
		}
	}
	return false
}

// moveWatches ends the watches that their readers can continue at once.
func (c *conn) moveWatches() {
	c.mu.Lock()
	defer c.unlock()
	for _, b := range c.streams {
		if b.movable && b.resumable.Load() && b.unread.size == 0 {
			b.discard(ErrMoved)
		}
	}
}
