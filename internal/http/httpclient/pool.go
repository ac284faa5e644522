package httpclient

import (
	"errors"
	"maps"
	"slices"
	"time"
)

var errDiscarded = errors.New("connection is no longer used")

// track adds a new connection, unless CloseConnections ran since its dial began
// (generation was read then): the upstream was declared down in the meantime.
func (t *Transport) track(c *conn, generation uint64) bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.generation != generation {
		return false
	}
	t.conns[c] = struct{}{}
	return true
}

// currentGeneration returns how often CloseConnections has run.
func (t *Transport) currentGeneration() uint64 {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.generation
}

// pop takes the idle connection that was used last. There has to be one, and t.mu is held.
func (t *Transport) pop() *conn {
	last := len(t.idle) - 1
	c := t.idle[last]
	t.idle = slices.Delete(t.idle, last, last+1)
	return c
}

// countRead sets whether a connection counts in t.reads. t.mu is held.
func (t *Transport) countRead(c *conn, counted bool) {
	if c.counted {
		t.reads--
	}
	c.counted = counted
	if counted {
		t.reads++
	}
}

// put takes a connection back whose exchange is complete. A surplus connection is used last, and
// expires first.
func (t *Transport) put(c *conn, surplus bool) {
	c.rd.Shrink()
	c.idleAt = time.Now()
	c.long.Store(false)
	t.mu.Lock()
	t.countRead(c, false)
	t.queue.lastReturned = c.idleAt
	keep := !t.retired && len(t.idle) < t.o.MaxIdle && c.cause.Load() == nil && !t.isSurplus(c.idleAt)
	if keep {
		if len(t.idle) == 0 && !t.sweeping {
			t.sweeping = true
			t.idleTimer.Reset(t.o.IdleTimeout)
		}
		at := len(t.idle)
		if surplus && at > 0 {
			at = 0
			c.idleAt = t.idle[0].idleAt
		}
		t.idle = slices.Insert(t.idle, at, c)
		t.queue.wakeFirst()
	}
	t.mu.Unlock()
	if !keep {
		t.discard(c, true)
	}
}

// discard closes a connection and forgets it: with a TLS close_notify after a
// clean exchange, at once otherwise.
func (t *Transport) discard(c *conn, clean bool) {
	t.mu.Lock()
	t.countRead(c, false)
	delete(t.conns, c)
	t.queue.wakeFirst()
	t.mu.Unlock()
	if clean && c.cause.Load() == nil {
		c.stopSilenceTimer()
		_ = c.nc.Close()
		return
	}
	c.kill(errDiscarded)
}

// sweep closes what has been idle for too long; it runs on
// idleTimer, about once in IdleTimeout, and not at all while nothing is idle.
func (t *Transport) sweep() {
	now := time.Now()
	t.mu.Lock()
	n := 0 // the oldest are at the bottom
	for n < len(t.idle) && now.Sub(t.idle[n].idleAt) >= t.o.IdleTimeout {
		n++
	}
	expired := t.takeIdle(n)
	t.sweeping = len(t.idle) > 0
	if t.sweeping {
		t.idleTimer.Reset(t.o.IdleTimeout - now.Sub(t.idle[0].idleAt))
	}
	t.mu.Unlock()
	for _, c := range expired {
		t.discard(c, true)
	}
}

// takeIdle removes the n connections at the bottom of the stack. t.mu is held.
func (t *Transport) takeIdle(n int) []*conn {
	taken := append([]*conn(nil), t.idle[:n]...)
	rest := copy(t.idle, t.idle[n:])
	clear(t.idle[rest:])
	t.idle = t.idle[:rest]
	return taken
}

// closeOldest closes the longest-idle connection, if it became idle before the given time.
func (t *Transport) closeOldest(before time.Time) {
	var oldest []*conn
	t.mu.Lock()
	if len(t.idle) > 0 && t.idle[0].idleAt.Before(before) {
		oldest = t.takeIdle(1)
	}
	t.mu.Unlock()
	for _, c := range oldest {
		t.discard(c, true)
	}
}

// CloseIdle closes the connections that carry no request.
func (t *Transport) CloseIdle() {
	t.TrimIdle(0)
	t.http2.CloseIdle()
}

// Revalidate keeps requests off connections that may be dead. It closes the idle HTTP/1.1 connections. An
// HTTP/2 connection takes no request until it responds to a ping.
func (t *Transport) Revalidate() {
	t.http2.RequirePing()
	t.TrimIdle(0)
}

// TrimIdle closes the connections in the pool, except the given number of those that were used last.
func (t *Transport) TrimIdle(keep int) {
	t.mu.Lock()
	idle := t.takeIdle(max(0, len(t.idle)-keep))
	t.mu.Unlock()
	for _, c := range idle {
		t.discard(c, true)
	}
}

// Connected reports whether a connection is open that a request can use, now or soon.
func (t *Transport) Connected() bool {
	if t.http2.Ready() {
		return true
	}
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.returning() > 0
}

// Close retires the transport: connections in the pool are closed, those in use
// are closed after their response, upgraded ones stay. Later requests are still
// served, each on a connection of its own. Close does not wait.
func (t *Transport) Close() {
	t.mu.Lock()
	t.retired = true
	t.idleTimer.Stop()
	t.sweeping = false
	dials := slices.DeleteFunc(slices.Clone(t.queue.dials), func(d *dialing) bool { return d.waiters > 0 })
	t.mu.Unlock()
	for _, d := range dials {
		d.cancel()
	}
	t.TrimIdle(0)
	t.http2.Close()
}

// CloseConnections closes all HTTP/1.1 connections at once, also those in use, in a
// handshake, or upgraded: their users get an *Error with ErrClosed in its
// chain. So do short requests over HTTP/2, whose connections close after their last watch.
// Later requests make new connections.
func (t *Transport) CloseConnections() {
	t.http2.Drain(ErrClosed)
	t.mu.Lock()
	t.generation++
	conns := make([]*conn, 0, len(t.conns))
	for c := range t.conns {
		conns = append(conns, c)
	}
	for _, c := range t.takeIdle(len(t.idle)) {
		delete(t.conns, c) // the others are forgotten by their users
	}
	t.mu.Unlock()
	for _, c := range conns {
		c.kill(ErrClosed)
	}
}

// CloseAt closes the connections whose remote address is the given IP:port, with their requests.
func (t *Transport) CloseAt(address string) {
	t.http2.CloseAt(address)
	t.mu.Lock()
	conns := slices.Collect(maps.Keys(t.conns))
	t.mu.Unlock()
	for _, c := range conns {
		if c.sock.RemoteAddr().String() == address {
			c.kill(ErrClosed)
		}
	}
}
