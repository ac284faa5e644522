package h2server

import (
	"io"
	"sync/atomic"
)

// announcement is a GOAWAY that refuses no stream, and a PING whose acknowledgement says that
// the client has seen it. Source: RFC 9113, section 6.8.
const announcement = "\x00\x00\x08\x07\x00\x00\x00\x00\x00" + "\x7f\xff\xff\xff\x00\x00\x00\x00" +
	"\x00\x00\x08\x06\x00\x00\x00\x00\x00" + "farewell"

// outbound is the state of what the client is sent.
type outbound struct {
	announce atomic.Bool // the announcement is due
	closed   atomic.Bool // all has been sent

	turn    chan struct{} // has a value during a write; guards the fields below
	header  frameHeader   // of the latest frame
	partial int           // bytes of an incomplete header
	payload int           // bytes of the frame that are still to come
}

// write sends net/http's bytes, and after them, between two frames, what else is due.
func (c *conn) write(p []byte) (n int, err error) {
	out := &c.out
	out.turn <- struct{}{}
	defer func() { <-out.turn }()
	if out.closed.Load() {
		return len(p), nil
	}
	if len(p) > 0 {
		if n, err = c.Conn.Write(p); err != nil {
			return n, err
		}
		c.started.happen()
		c.sent(p)
	}
	switch {
	case !c.started.happened.Load(), out.partial > 0, out.payload > 0, out.header.continued():
	case c.refusing.happened.Load():
		if c.streams.count() == 0 { // net/http would wait a second for the client to close
			out.closed.Store(true)
			err = c.secure.CloseWrite()
		}
	case out.announce.Swap(false):
		_, err = io.WriteString(c.Conn, announcement)
	}
	return n, err
}

// sent follows the frames in p.
func (c *conn) sent(p []byte) {
	out, h := &c.out, &c.out.header
	for {
		skipped := min(out.payload, len(p))
		out.payload -= skipped
		n := copy(h[out.partial:], p[skipped:])
		if out.partial += n; out.partial < len(h) {
			return
		}
		p, out.partial, out.payload = p[skipped+n:], 0, h.length()
		switch h.kind() {
		case frameGoAway:
			c.refusing.happen()
		case frameReset: // a client can provoke them (CVE-2025-8671)
			c.pace.take(1)
		}
		if h.endsStream() {
			c.streams.end(h.stream())
			c.pastFirst.happen()
		}
	}
}
