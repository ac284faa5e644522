package h2server

import (
	"io"
	"slices"
)

// inbound is the state of what the client sends. One goroutine at a time reads.
type inbound struct {
	lock   chan struct{} // cap 1; held while Read or linger reads
	heads  Heads
	header frameHeader
	ready  []byte // checked, and not yet passed on
	unread int    // how many bytes after ready are passed on unchecked

	latest           uint32 // the highest stream ID
	requests, frames int    // counted until the client authenticates
}

// read passes the client's bytes on unchanged. It never reads ahead, so net/http has acted
// on each frame before the next one is looked at.
func (c *conn) read(p []byte) (int, error) {
	in := &c.in
	if len(in.ready) == 0 && in.unread == 0 {
		in.ready = nil
		if err := c.nextFrame(); err != nil {
			return 0, err
		}
	}
	if len(in.ready) > 0 {
		n := copy(p, in.ready)
		in.ready = in.ready[n:]
		return n, nil
	}
	n, err := c.Conn.Read(p[:min(len(p), in.unread)])
	in.unread -= n
	return n, err
}

func (c *conn) nextFrame() error {
	in := &c.in
	h := &c.in.header
	if err := c.readFrameHeader(); err != nil {
		return err
	}
	switch {
	case h.kind() == frameHeaders:
		return c.nextHeaders()
	case h.kind() == frameReset:
		c.streams.end(h.stream())
		c.pastFirst.fire()
	case h.kind() == framePing && h.has(flagAck): // only gracefulGoAway sends a ping
		c.acknowledged.fire()
	case h.kind() == frameGoAway: // net/http begins a graceful shutdown
		c.out.queue.disable()
	}
	in.ready = h[:]
	in.unread = h.length()
	return nil
}

func (c *conn) readFrameHeader() error {
	in := &c.in
	if _, err := io.ReadFull(c.Conn, in.header[:]); err != nil {
		return err
	}
	if !c.identified.fired.Load() {
		in.frames++
		if in.frames > maxUnauthenticatedFrames {
			return errFlood
		}
	}
	tokens := 0
	if !in.header.advances() {
		tokens = 1
	}
	if debt := c.frameLimiter.take(tokens); debt > 0 {
		c.await(nil, debt)
	}
	return c.ctx.Err()
}

// nextHeaders buffers headers or trailers until all their frames have arrived. net/http would wait for the
// frames without a deadline, and hold the fields decoded, which takes up to 40 times the memory.
func (c *conn) nextHeaders() error {
	in := &c.in
	defer in.heads.HeadEnded()
	if c.requested.fired.Load() {
		c.headerTimer.Reset(c.options.HeadTimeout)
	}
	id := in.header.stream()
	block, err := c.readHeaders()
	c.headerTimer.Stop()
	if err != nil {
		return err
	}
	c.requested.fire()
	if id > in.latest {
		if in.latest > 0 {
			c.pastFirst.fire()
		}
		in.latest = id
		if c.admit() {
			c.streams.begin(id)
		}
	}
	in.ready = block
	return c.ctx.Err()
}

func (c *conn) readHeaders() (block []byte, err error) {
	for h := &c.in.header; ; {
		// One frame more than the limit, so that a header block that is a little too large gets a 431.
		size := len(h) + h.length()
		if h.length() > maxFrame || len(block)+size > c.options.MaxHeaderBytes+maxFrame {
			return nil, errLargeHeaders
		}
		c.in.heads.HeadGrows(size)
		block = append(slices.Grow(block, size), h[:]...)
		payload := len(block)
		block = block[:payload+h.length()]
		if _, err := io.ReadFull(c.Conn, block[payload:]); err != nil || !h.continued() {
			return block, err
		}
		if err := c.readFrameHeader(); err != nil {
			return nil, err
		}
		if h.kind() != frameContinuation {
			return nil, errBrokenHeaders
		}
	}
}

// admit waits until a new request may begin. It returns false if net/http will ignore the request.
func (c *conn) admit() bool {
	identified := c.identified.done
	for !c.goAwaySent.fired.Load() && c.ctx.Err() == nil {
		switch open := c.streams.count(); {
		case c.identified.fired.Load():
			if open < 2*maxStreams { // beyond maxStreams, streams only wait for their resets to be read
				return true
			}
			identified = nil
		case c.in.requests == maxUnauthenticatedRequests:
			c.closing.fire()
			c.acknowledged.fire()
		case open == 0:
			c.in.requests++
			return true
		}
		select {
		case <-c.streams.ended:
		case <-identified:
		case <-c.goAwaySent.done:
		case <-c.ctx.Done():
		}
	}
	return false
}
