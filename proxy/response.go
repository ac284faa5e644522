package proxy

import (
	"context"
	"errors"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/net/http/httpguts"

	"github.com/kuberelay/kuberelay/balancer"
	"github.com/kuberelay/kuberelay/proxy/flight"
	"github.com/kuberelay/kuberelay/proxy/frame"
)

// Bodies pass through buffers of three sizes. A stream over HTTP/1.1 holds its
// buffer while it waits, for minutes, and there may be thousands; a long answer is
// passed on in few large writes.
const (
	smallCopy  = 8 << 10
	tunnelCopy = 32 << 10
	largeCopy  = 128 << 10
)

var (
	smallBuffers  = sync.Pool{New: func() any { return newBuffer(smallCopy) }}
	tunnelBuffers = sync.Pool{New: func() any { return newBuffer(tunnelCopy) }}
	largeBuffers  = sync.Pool{New: func() any { return newBuffer(largeCopy) }}
)

func newBuffer(size int) *[]byte {
	b := make([]byte, size)
	return &b
}

// directWrite is the size from which the server hands a write to the
// connection whole: a flush after it would send nothing but the end of the
// chunk, as a packet of its own.
const directWrite = 16 << 10

// answer passes on what the upstream has answered, and tells the circuit breaker
// how that went: a stream's outcome is in its headers, a short request's is known
// when its body is complete.
func (x *exchange) answer() {
	u, v := x.at.Value(), x.at.verdict
	if x.longRunning {
		x.at.Report(x.mode.outcome(u, v))
	}
	if x.protocol != "" && x.answerUpgrade() {
		return
	}
	lost := x.respond()
	switch {
	case x.longRunning:
	case lost == nil:
		x.at.Report(x.mode.outcome(u, v))
	case !x.cluster.own(x.target): // the API server breaks off when its own source does
		x.at.Report(balancer.Neutral)
	default:
		x.at.Report(x.mode.outcome(u, deadlineOf(x, x.at.sent).excuse(verdictLost)))
	}
}

// respond passes the response on. Its error is the upstream's: the body broke
// off, and so did the client's connection.
func (x *exchange) respond() (lost error) {
	resp, h := x.at.resp, x.w.Header()
	defer func() {
		if !x.result.streamed { // else proceed closes it
			resp.Body.Close()
		}
	}()
	copyHeader(h, resp.Header)
	if !x.mode.redirect(x, h) {
		dropHeader(h)
		x.fail(failure{answer: answerRedirect()})
		return nil
	}
	if _, typed := resp.Header["Content-Type"]; !typed {
		h["Content-Type"] = nil // else net/http guesses one
	}
	for name := range resp.Trailer {
		h.Add("Trailer", name)
	}
	follows := x.follow != nil && resp.StatusCode == http.StatusOK && x.follow.Answer(resp.Header.Get("Content-Type"), resp.Header.Get("Content-Encoding"))
	if follows {
		delete(h, "Content-Length") // of what the API server sends
	}
	x.result.code = resp.StatusCode
	x.w.WriteHeader(resp.StatusCode)
	for _, o := range x.h.observers {
		o.answered(x)
	}
	if resp.ContentLength == 0 || x.r.Method == http.MethodHead {
		x.flight.Streaming(false, nil)
		return nil
	}
	x.result.streamed = true
	b := body{x: x, resp: resp, control: http.NewResponseController(x.w), follows: follows}
	return b.proceed()
}

// body is a response's body on its way to the client.
type body struct {
	x          *exchange
	resp       *http.Response
	control    *http.ResponseController
	clientGone bool

	frames frame.Watch
	stream *flight.Stream // nil: a short body

	// Of a stream that outlives its API server.
	follows bool
	since   time.Time // when the present API server's answer began
	had     int64     // bytes that the client had then
	detach  func()    // undoes attach; nil: no answer is attached
	slow    bool      // the client took long for the last write
	refused []string  // upstreams that could not go on, and said so in an ERROR event
	settled func()    // not nil: lines that the client has are to come again
}

// errClientLeft is the error of a request whose client closed its connection.
var errClientLeft = errors.New("the client closed the connection")

// proceed passes the body on to its end, or until a watch waits: then it is
// exchange.waiting, and proceed has to be called again. The error is that of
// [exchange.respond].
func (b *body) proceed() (lost error) {
	x := b.x
	x.waiting = nil
	defer func() {
		if x.waiting == nil {
			b.resp.Body.Close() // of the last API server
		}
	}()
	if b.follows {
		lost = b.relay()
	} else {
		lost = b.pass()
	}
	if errors.Is(lost, errWaiting) {
		x.waiting = b
		return nil
	}
	if lost != nil {
		for _, o := range x.h.observers {
			o.broken(x, lost)
		}
	}
	return lost
}

// pass passes the body on to its end, and ends the client's answer accordingly.
func (b *body) pass() (lost error) {
	x := b.x
	if x.kind != balancer.Watch {
		x.flight.Streaming(false, nil) // a short body goes on to its end
	} else if b.stream == nil {
		b.frames = frame.NewWatch(b.resp.Header.Get("Content-Type"), b.resp.Header.Get("Content-Encoding"))
		b.streamOf(x, true, false)
	}
	err := b.copy()
	if errors.Is(err, errWaiting) {
		return err
	}
	if err == nil {
		b.trailers()
		return nil
	}
	return b.finish(err, context.Cause(x.at.ctx), b.frames.Boundary())
}

// trailers sends the fields that came after the body. Those that the header did
// not announce need net/http's prefix, and a body that is certain to be chunked.
func (b *body) trailers() {
	if len(b.resp.Trailer) == 0 {
		return
	}
	_ = b.control.Flush() // on error nobody is there to read them
	h := b.x.w.Header()
	announced := h["Trailer"]
	for name, values := range b.resp.Trailer {
		if !slices.Contains(announced, name) {
			name = http.TrailerPrefix + name
		}
		h[name] = values
	}
}

// ready is a body that knows whether more of it can be read without waiting.
type ready interface{ Ready() bool }

// copy passes the body on. Whatever could be read without waiting is sent
// before the next wait, so that a watch event never lies in a buffer.
func (b *body) copy() error {
	known := b.resp.ContentLength
	more, _ := b.resp.Body.(ready)
	watch := b.x.kind == balancer.Watch
	buffers := &largeBuffers
	if watch || known >= 0 && known <= smallCopy {
		buffers = &smallBuffers
	}
	buf, _ := buffers.Get().(*[]byte)
	defer buffers.Put(buf)
	if known < 0 { // the answer's header does not wait for the first byte
		if more == nil || !more.Ready() {
			if err := b.flush(); err != nil {
				return err
			}
		}
	}
	for {
		if watch && b.waits() {
			return errWaiting
		}
		n, err := b.fill(*buf, more)
		if n > 0 {
			p := (*buf)[:n]
			if watch {
				p = b.frame(p)
			}
			written, werr := b.x.w.Write(p)
			b.x.result.bytes += int64(written)
			if werr != nil {
				b.clientGone = true
				return werr
			}
			if watch && b.stream.Ending() != nil && b.frames.Boundary() {
				return errDrained
			}
			if err == nil && known != b.x.result.bytes && (watch || n < directWrite) {
				if ferr := b.flush(); ferr != nil {
					return ferr
				}
			}
		}
		if err == io.EOF {
			return nil
		}
		if err != nil {
			return err
		}
	}
}

// fill reads at least once, and on while more is there already.
func (b *body) fill(buf []byte, more ready) (n int, err error) {
	for {
		var m int
		m, err = b.resp.Body.Read(buf[n:])
		n += m
		if err != nil || n == len(buf) || more == nil || !more.Ready() {
			return n, err
		}
	}
}

// frame follows the frames in p. While the stream is being stopped it cuts p
// off after the last whole frame.
func (b *body) frame(p []byte) []byte {
	if b.stream.Ending() != nil {
		p = b.frames.Cut(p)
	} else {
		b.frames.Advance(p)
	}
	b.stream.At(b.frames.Boundary(), false)
	return p
}

func (b *body) flush() error {
	err := b.control.Flush()
	if err != nil {
		b.clientGone = true
	}
	return err
}

// hopByHop are the fields that belong to one connection.
//
// Source: RFC 9110, section 7.6.1.
func hopByHop(name string) bool {
	switch name {
	case "Connection", "Keep-Alive", "Proxy-Authenticate", "Proxy-Connection", "Te", "Trailer", "Transfer-Encoding", "Upgrade":
		return true
	}
	return false
}

// copyHeader copies a response's end-to-end fields.
func copyHeader(dst, src http.Header) {
	connection := src["Connection"]
	for name, values := range src {
		if hopByHop(name) {
			continue
		}
		if len(connection) > 0 && httpguts.HeaderValuesContainsToken(connection, strings.ToLower(name)) {
			continue
		}
		dst[name] = values
	}
}
