package h2server

import (
	"io"
	"sync/atomic"
	"time"
)

// gracefulGoAway is a GOAWAY that refuses no stream, and a PING whose acknowledgement says that
// the client has seen the GOAWAY. Source: RFC 9113, section 6.8.
const gracefulGoAway = "\x00\x00\x08\x07\x00\x00\x00\x00\x00" + "\x7f\xff\xff\xff\x00\x00\x00\x00" +
	"\x00\x00\x08\x06\x00\x00\x00\x00\x00" + "farewell"

// outbound is the state of what the client is sent.
type outbound struct {
	goAwayDue atomic.Bool // gracefulGoAway is due
	closed    atomic.Bool // nothing more is sent
	queue     writeQueue

	lock    chan struct{} // held during a write; guards the fields below
	header  frameHeader   // of the latest frame
	partial int           // bytes of an incomplete header
	payload int           // bytes of the frame that are still to come
}

// write queues net/http's bytes, or sends them if the queue does not take them. So a client that
// does not read still blocks net/http.
func (c *conn) write(p []byte) error {
	if c.out.queue.add(p) {
		return nil
	}
	return c.flush(p)
}

// flush sends the queue, then p, and then, between two frames, gracefulGoAway if that is due.
func (c *conn) flush(p []byte) (err error) {
	out := &c.out
	out.lock <- struct{}{}
	defer func() { <-out.lock }()
	if queued := out.queue.take(); queued != nil {
		err = c.send(queued.Bytes())
		queueBuffers.Put(queued)
	}
	if err == nil {
		err = c.send(p)
	}
	midFrame := out.partial > 0 || out.payload > 0 || out.header.continued()
	if err != nil || out.closed.Load() || !c.started.fired.Load() || midFrame {
		return err
	}
	switch {
	case c.goAwaySent.fired.Load():
		if c.streams.count() == 0 { // net/http would wait a second for the client to close
			out.closed.Store(true)
			err = c.secure.CloseWrite()
		}
	case out.goAwayDue.Swap(false):
		_, err = io.WriteString(c.Conn, gracefulGoAway)
	}
	return err
}

// send writes to the client. The caller holds out.lock.
func (c *conn) send(p []byte) error {
	if len(p) == 0 || c.out.closed.Load() {
		return nil
	}
	if _, err := c.Conn.Write(p); err != nil {
		return err
	}
	c.started.fire()
	c.trackSent(p)
	return nil
}

// lastWriteTime is how long an aborted connection waits for a write in progress.
const lastWriteTime = 10 * time.Millisecond

// stopWriting drops all further writes. If crypto/tls is closed during a write, it sends no
// close_notify, and the client may see a TCP reset instead of the connection's end.
func (c *conn) stopWriting() {
	c.out.closed.Store(true)
	select {
	case c.out.lock <- struct{}{}:
		<-c.out.lock
	case <-time.After(lastWriteTime):
	}
}

// trackSent parses the frame headers in p, which was just sent, to detect GOAWAY and the ends of streams.
func (c *conn) trackSent(p []byte) {
	out := &c.out
	h := &c.out.header
	for {
		skipped := min(out.payload, len(p))
		out.payload -= skipped
		n := copy(h[out.partial:], p[skipped:])
		if out.partial += n; out.partial < len(h) {
			return
		}
		p = p[skipped+n:]
		out.partial = 0
		out.payload = h.length()
		switch h.kind() {
		case frameGoAway:
			c.goAwaySent.fire()
		case frameReset: // a client can provoke resets (CVE-2025-8671)
			c.frameLimiter.take(1)
		}
		if h.endsStream() {
			c.streams.end(h.stream())
			c.pastFirst.fire()
		}
	}
}
