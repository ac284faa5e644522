package h2client

import (
	"bytes"
	"context"
	"fmt"
	"math"
	"net/http"
	"strings"
	"time"

	"golang.org/x/net/http/httpguts"
	"golang.org/x/net/http2"

	"github.com/kuberelay/kuberelay/internal/http/h1wire"
	"github.com/kuberelay/kuberelay/internal/run/guard"
)

// Request is only read, and only during the call that it is passed to, except for Payload.
type Request struct {
	// Method is GET if it is empty.
	Method string
	// Target is the path and the query, exactly as they are sent.
	Target string
	// Host is the authority: host, or host:port.
	Host string
	// Header is sent without the fields that belong to an HTTP/1.1 connection or
	// describe a body. Nothing is added.
	Header http.Header
	// Payload is the body. It must not change until the stream has ended.
	Payload []byte
	// Client names whom the response is for. One client gets only a part of the memory for responses.
	Client string
	// Write says that the request cannot be repeated, so that a late ping does not end it early.
	Write bool
	// Short says that the request is neither a watch nor a followed log. See [State.Busy].
	Short bool
	// Movable says that the request is a watch that may be ended with [ErrMoved] while it is resumable.
	Movable bool
	// HeaderTimeout, if positive, limits the wait for the response's header, and each stall in sending
	// the body. The error is then [os.ErrDeadlineExceeded].
	HeaderTimeout time.Duration
	// Interim, if set, gets each 1xx response, on the caller's goroutine.
	Interim func(code int, header http.Header)
}

// check refuses a request for which a server might end the whole connection.
func (r *Request) check() error {
	if !strings.HasPrefix(r.Target, "/") || strings.ContainsFunc(r.Target, func(c rune) bool { return c <= ' ' || c == 0x7f }) {
		return fmt.Errorf("%w: the target %q has to begin with / and cannot hold spaces or control characters", ErrRequest, r.Target)
	}
	malformedMethod := r.Method != "" && !httpguts.ValidHeaderFieldName(r.Method)
	if malformedMethod || r.Method == http.MethodConnect {
		return fmt.Errorf("%w: the method %q is not supported", ErrRequest, r.Method)
	}
	if r.Host == "" || !httpguts.ValidHeaderFieldValue(r.Host) {
		return fmt.Errorf("%w: %q is not a host", ErrRequest, r.Host)
	}
	for name, values := range r.Header {
		if !httpguts.ValidHeaderFieldName(name) {
			return fmt.Errorf("%w: %q is not a header name", ErrRequest, name)
		}
		for _, value := range values {
			if !h1wire.IsFieldValue(value) { // it may be a credential, and is not shown
				return fmt.Errorf("%w: the header %s holds control characters", ErrRequest, name)
			}
		}
	}
	return nil
}

var cancelGuard = guard.At("watch cancellation")

// open begins a stream that ends with ctx at the latest. Its error is errFull or
// ErrRefused if another connection may take the request.
func (c *conn) open(ctx context.Context, r *Request) (*Body, error) {
	if r.Write && c.hungUp() {
		c.drain()
	}
	b, err := c.send(r)
	if err != nil {
		return nil, err
	}
	b.Bind(ctx)
	return b, nil
}

func (c *conn) send(r *Request) (*Body, error) {
	var claimed *[]byte
	defer func() { // after the unlock
		if claimed != nil {
			c.writeClaimed(claimed)
		}
	}()
	c.mu.Lock()
	defer c.unlock()
	if c.maxStreams == 0 || c.nextID > math.MaxInt32 {
		c.goAway(math.MaxInt32)
	}
	switch {
	case c.noNewStreams:
		return nil, ErrRefused
	case !c.hasRoom():
		return nil, errFull
	}
	c.block.encode(r, c.nextID == 1)
	if c.block.size > uint64(c.maxHeader) {
		return nil, fmt.Errorf("%w: its header has %d bytes, and the server takes %d", ErrRequest, c.block.size, c.maxHeader)
	}
	c.wake()
	now := time.Now()
	b := &Body{
		c: c, id: c.nextID, window: window{client: r.Client, credit: streamWindow},
		head: r.Method == http.MethodHead, write: r.Write, short: r.Short, inFlight: r.Short, movable: r.Movable,
		reused: c.nextID > 1 || now.Sub(c.opened) > Recently,
	}
	if r.Short {
		c.short++
		c.t.short.Add(1)
	}
	b.changed.L = &c.mu
	c.streams[b.id] = b
	c.nextID += 2
	block := bytes.NewBuffer(c.block.bytes)
	piece := block.Next(frameSize)
	_ = c.framer.WriteHeaders(http2.HeadersFrameParam{StreamID: b.id, BlockFragment: piece, EndStream: len(r.Payload) == 0, EndHeaders: block.Len() == 0})
	for block.Len() > 0 {
		piece = block.Next(frameSize)
		_ = c.framer.WriteContinuation(b.id, block.Len() == 0, piece)
	}
	b.startUpload(r.Payload, now)
	b.openWindow(now)
	claimed = c.claimFrames(b)
	return b, nil
}

// hasRoom reports whether a stream can begin now. mu is held.
func (c *conn) hasRoom() bool { return !c.noNewStreams && len(c.streams) < int(c.maxStreams) }
