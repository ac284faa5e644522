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
	// maxLingering is how many lingering connections keep all their watches. See [Transport.lingering].
	maxLingering = 3
	// maxPinned is the number of pinned connections at which no other is replaced.
	maxPinned = 8
)

// ReplacementWait is how long requests wait for the new connection, before they use the old one.
const ReplacementWait = time.Second

// ErrMoved ends a watch that keeps a drained connection open. See [Request.Movable].
var ErrMoved = errors.New("the watch has to continue on a newer connection")

// ReplaceLimit decides which failures replace a connection. The zero value is ready, and safe for concurrent use.
type ReplaceLimit struct{ last atomic.Pointer[time.Time] }

// Allow reports whether to replace the connection of a request that was sent at the given time, and has just
// failed. If so, it counts that replacement.
func (l *ReplaceLimit) Allow(sent time.Time) bool {
	now := time.Now()
	last := l.last.Load()
	due := now.Sub(sent) >= slowFailure && (last == nil || now.Sub(*last) >= replaceInterval)
	return due && l.last.CompareAndSwap(last, new(now))
}

// replaceIfSlow is called when a request has ended without a response, or with a 5xx. No lock is held.
func (b *Body) replaceIfSlow() {
	c := b.c
	t := b.c.t
	c.mu.Lock()
	inUse := !c.noNewStreams
	sent := b.upload.lastSent
	c.mu.Unlock()
	if !inUse {
		return
	}
	if _, pinned := t.lingering(); pinned >= maxPinned || !t.replacements.Allow(sent) {
		return
	}
	healthData := t.healthData()
	t.mu.Lock()
	defer t.mu.Unlock()
	if !t.closed {
		t.beginDial(healthData)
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

// retire is called with each new connection. If that is a replacement, retire drains all others, which may lead
// to the same backend. Watches would keep any number of drained connections open, so those of the oldest ones
// are moved.
func (t *Transport) retire(next *conn, replacement bool) {
	for _, c := range t.connections() {
		if replacement && c != next {
			Conn{c}.Drain()
		}
	}
	conns, _ := t.lingering()
	for _, c := range conns[:max(0, len(conns)-maxLingering)] {
		c.moveWatches()
	}
}

// lingering returns the drained connections that watches or followed logs keep open, the oldest first, and how
// many of them are pinned by a stream that cannot move. A connection that is more than half full does not count:
// its streams would need another one, and all watches of a busy Transport would move again and again.
func (t *Transport) lingering() (conns []*conn, pinned int) {
	for _, c := range t.connections() {
		c.mu.Lock()
		long := uint32(0)
		pins := 0
		for _, b := range c.streams {
			if !b.short {
				long++
				if !b.canMove() {
					pins = 1
				}
			}
		}
		if c.drained && long > 0 && long <= c.maxStreams/2 {
			conns = append(conns, c)
			pinned += pins
		}
		c.mu.Unlock()
	}
	return conns, pinned
}

// canMove reports whether the stream is a watch that its reader can continue at once. mu is held.
func (b *Body) canMove() bool { return b.movable && b.resumable.Load() && b.unread.size == 0 }

func (c *conn) moveWatches() {
	c.mu.Lock()
	defer c.unlock()
	for _, b := range c.streams {
		if b.canMove() {
			b.discard(ErrMoved)
		}
	}
}
