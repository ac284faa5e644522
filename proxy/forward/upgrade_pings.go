package forward

import (
	"bytes"
	"io"
	"sync"
	"time"

	"github.com/kuberelay/kuberelay/proxy/frame"
)

// A node closes its socket as soon as a command has ended, even if the output still waits in the
// buffers on the way to a slow client. kubectl sends a ping every five seconds. If one reaches
// the closed socket, the reset discards that output. So while a write to the client is under way,
// kuberelay replies to the client's pings itself. See docs/adr/0038.

// spdyPing begins SPDY's PING frame, which ends with an ID of four bytes.
const spdyPing = "\x80\x03\x00\x06\x00\x00\x00\x04"

// The first bytes of WebSocket's ping and pong, and the bit that marks a client's payload as masked.
const webSocketPing, webSocketPong, masked = 0x89, 0x8a, 0x80

// After a write of at least bulkSize bytes, more output is likely. So the client counts as busy for
// another bulkPause, and a ping between two such writes does not reach the server.
const (
	bulkSize  = 1 << 10
	bulkPause = 250 * time.Millisecond
)

// frameTracker knows where the frames of one direction end.
type frameTracker interface {
	Boundary() bool
	Step(p []byte) int
}

// pings is the state that the two directions of an exec session share.
type pings struct {
	webSocket bool

	mu        sync.Mutex
	writing   bool      // guarded by mu; a write to the client is under way
	pong      []byte    // guarded by mu; the reply to the latest ping, sent at the next frame boundary
	bulkUntil time.Time // guarded by mu
}

// interceptPings returns the writers that an exec session uses in place of its two connections.
func interceptPings(webSocket bool, server, client io.Writer) (toServer, toClient io.Writer) {
	p := &pings{webSocket: webSocket}
	return &pingFilter{pings: p, server: server, frames: p.newTracker()},
		&pongWriter{pings: p, client: client, frames: p.newTracker()}
}

func (p *pings) newTracker() frameTracker {
	if p.webSocket {
		return new(frame.WebSocket)
	}
	return new(frame.SPDY)
}

// mayBePing reports whether the beginning of a client's frame is that of a ping.
func (p *pings) mayBePing(b []byte) bool {
	if p.webSocket {
		if b[0] != webSocketPing {
			return false
		}
		return len(b) == 1 || (b[1] >= masked && b[1] <= masked+125)
	}
	// An even ID belongs to the pong to a server's ping.
	return bytes.HasPrefix([]byte(spdyPing), b[:min(len(b), len(spdyPing))]) &&
		(len(b) < len(spdyPing)+4 || b[len(b)-1]%2 == 1)
}

func (p *pings) clientBusy() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.writing || time.Now().Before(p.bulkUntil)
}

// pongLocally reports whether kuberelay replies to a complete ping in the server's place.
func (p *pings) pongLocally(ping []byte) bool {
	pong := ping
	if p.webSocket {
		mask := ping[2:6]
		payload := ping[6:]
		pong = []byte{webSocketPong, byte(len(payload))}
		for i, b := range payload {
			pong = append(pong, b^mask[i%len(mask)])
		}
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.pong = pong
	if !p.writing {
		wait := time.Until(p.bulkUntil)
		p.mu.Unlock()
		time.Sleep(wait)
		p.mu.Lock()
	}
	if p.writing || p.pong == nil {
		return true
	}
	p.pong = nil
	return false
}

// next returns the pong to send now, if there is one. more is true if the server's bytes follow,
// and bulk if the current write is a large one.
func (p *pings) next(atBoundary, more, bulk bool) (pong []byte) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if atBoundary {
		pong = p.pong
		p.pong = nil
	}
	if p.writing = more || pong != nil; bulk && !p.writing {
		p.bulkUntil = time.Now().Add(bulkPause)
	}
	return pong
}

func (p *pings) waiting() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.pong != nil
}

// pingFilter passes the client's bytes on, except for the pings that kuberelay replies to.
type pingFilter struct {
	*pings
	server io.Writer
	frames frameTracker
	held   []byte // the beginning of what may be a ping
}

func (f *pingFilter) Write(p []byte) (int, error) {
	done := 0 // the bytes before have been passed on, or are held
	for at := 0; at < len(p); {
		begins := f.frames.Boundary()
		piece := p[at : at+f.frames.Step(p[at:])]
		holding := f.held != nil
		startsHolding := !holding && begins && f.mayBePing(piece) && f.clientBusy()
		if holding || startsHolding {
			if err := writeAll(f.server, p[done:at], f.hold(piece)); err != nil {
				return done, err
			}
			done = at + len(piece)
		}
		at += len(piece)
	}
	return len(p), writeAll(f.server, p[done:])
}

// hold adds a piece to the held frame, and returns the bytes that the server has to get after all.
func (f *pingFilter) hold(piece []byte) (pass []byte) {
	f.held = append(f.held, piece...)
	pass = f.held
	f.held = nil
	if !f.mayBePing(pass) {
		return pass
	}
	if !f.frames.Boundary() {
		f.held = pass
		return nil
	}
	if f.pongLocally(pass) {
		return nil
	}
	return pass
}

// pongWriter passes the server's bytes on, with kuberelay's pongs between two frames.
type pongWriter struct {
	*pings
	client io.Writer
	frames frameTracker
}

func (w *pongWriter) Write(p []byte) (done int, err error) {
	for err == nil {
		if pong := w.next(w.frames.Boundary(), done < len(p), len(p) >= bulkSize); pong != nil {
			_, err = w.client.Write(pong)
			continue
		}
		if done == len(p) {
			break
		}
		end := done + w.frames.Step(p[done:])
		for all := !w.waiting(); all && end < len(p); {
			end += w.frames.Step(p[end:])
		}
		var n int
		n, err = w.client.Write(p[done:end])
		done += n
	}
	return done, err
}

// writeAll writes the parts that are not empty.
func writeAll(w io.Writer, parts ...[]byte) error {
	for _, part := range parts {
		if len(part) == 0 {
			continue
		}
		if _, err := w.Write(part); err != nil {
			return err
		}
	}
	return nil
}
