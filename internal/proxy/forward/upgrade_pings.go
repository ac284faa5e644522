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
// kuberelay answers the client's pings itself. See docs/adr/0038.

// spdyPing begins SPDY's PING frame, which ends with an ID of four bytes.
const spdyPing = "\x80\x03\x00\x06\x00\x00\x00\x04"

// The first bytes of WebSocket's ping and pong, and the bit that marks a client's payload as masked.
const webSocketPing, webSocketPong, masked = 0x89, 0x8a, 0x80

// After a write of bulkSize bytes, more output probably waits. So for bulkPause, a ping waits for the
// next write instead of slipping through between two.
const (
	bulkSize  = 1 << 10
	bulkPause = 250 * time.Millisecond
)

// frameTracker knows where the frames of one direction end.
type frameTracker interface {
	Boundary() bool
	Step(p []byte) int
}

// pings is the state that the two directions of a shell share.
type pings struct {
	webSocket bool

	mu        sync.Mutex
	writing   bool      // guarded by mu; a write to the client is under way
	answer    []byte    // guarded by mu; to the latest ping, until a frame of the server ends
	bulkUntil time.Time // guarded by mu
}

// answerPings returns what a shell's tunnel writes to in place of its two connections.
func answerPings(webSocket bool, server, client io.Writer) (toServer, toClient io.Writer) {
	p := &pings{webSocket: webSocket}
	return &pingFilter{pings: p, server: server, frames: p.newTracker()}, &pongWriter{pings: p, client: client, frames: p.newTracker()}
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
		return b[0] == webSocketPing && (len(b) == 1 || b[1] >= masked && b[1] <= masked+125)
	}
	// An even ID belongs to the answer to a server's ping.
	return bytes.HasPrefix([]byte(spdyPing), b[:min(len(b), len(spdyPing))]) && (len(b) < len(spdyPing)+4 || b[len(b)-1]%2 == 1)
}

func (p *pings) clientBusy() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.writing || time.Now().Before(p.bulkUntil)
}

// answerHere reports whether kuberelay answers a complete ping in the server's place.
func (p *pings) answerHere(ping []byte) bool {
	answer := ping
	if p.webSocket {
		mask, payload := ping[2:6], ping[6:]
		answer = []byte{webSocketPong, byte(len(payload))}
		for i, b := range payload {
			answer = append(answer, b^mask[i%len(mask)])
		}
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.answer = answer; !p.writing {
		wait := time.Until(p.bulkUntil)
		p.mu.Unlock()
		time.Sleep(wait)
		p.mu.Lock()
	}
	if p.writing || p.answer == nil {
		return true
	}
	p.answer = nil
	return false
}

// next returns the answer to send now, if there is one. more is true if the server's bytes follow,
// and bulk if the current write is a large one.
func (p *pings) next(atBoundary, more, bulk bool) (answer []byte) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if atBoundary {
		answer, p.answer = p.answer, nil
	}
	if p.writing = more || answer != nil; bulk && !p.writing {
		p.bulkUntil = time.Now().Add(bulkPause)
	}
	return answer
}

func (p *pings) waiting() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.answer != nil
}

// pingFilter passes the client's bytes on, except for the pings that kuberelay answers.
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
		if f.held != nil || begins && f.mayBePing(piece) && f.clientBusy() {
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
	pass, f.held = f.held, nil
	switch {
	case !f.mayBePing(pass):
	case !f.frames.Boundary():
		pass, f.held = nil, pass
	case f.answerHere(pass):
		pass = nil
	}
	return pass
}

// pongWriter passes the server's bytes on, with kuberelay's answers between two frames.
type pongWriter struct {
	*pings
	client io.Writer
	frames frameTracker
}

func (w *pongWriter) Write(p []byte) (done int, err error) {
	for err == nil {
		if answer := w.next(w.frames.Boundary(), done < len(p), len(p) >= bulkSize); answer != nil {
			_, err = w.client.Write(answer)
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
