package h2client

import (
	"context"
	"fmt"
	"math"
	"net/http"
	"strings"

	"golang.org/x/net/http/httpguts"
	"golang.org/x/net/http2"
	"golang.org/x/net/http2/hpack"

	"github.com/kuberelay/kuberelay/internal/run/guard"
)

// Request is a GET request. It is only read, and only until [Transport.Get] returns.
type Request struct {
	// Target is the path and the query, exactly as they are sent.
	Target string
	// Host is the authority: host, or host:port.
	Host string
	// Header is sent without the fields that belong to an HTTP/1.1 connection or
	// describe a body. Nothing is added.
	Header http.Header
	// Interim, if set, gets each 1xx response except 100, on the caller's goroutine.
	Interim func(code int, header http.Header)
}

// check refuses a request for which a server might end the whole connection.
func (r *Request) check() error {
	if !strings.HasPrefix(r.Target, "/") || strings.ContainsFunc(r.Target, func(c rune) bool { return c <= ' ' || c == 0x7f }) {
		return fmt.Errorf("%w: the target %q has to begin with / and cannot hold spaces or control characters", ErrRequest, r.Target)
	}
	if r.Host == "" || !httpguts.ValidHeaderFieldValue(r.Host) {
		return fmt.Errorf("%w: %q is not a host", ErrRequest, r.Host)
	}
	for name, values := range r.Header {
		if !httpguts.ValidHeaderFieldName(name) {
			return fmt.Errorf("%w: %q is not a header name", ErrRequest, name)
		}
		for _, value := range values {
			if !httpguts.ValidHeaderFieldValue(value) { // it may be a credential, and is not shown
				return fmt.Errorf("%w: the header %s holds control characters", ErrRequest, name)
			}
		}
	}
	return nil
}

// appendFields appends the request's fields as they are sent.
//
// Source: RFC 9113, sections 8.2.2 and 8.3.1.
func (r *Request) appendFields(fields []hpack.HeaderField) []hpack.HeaderField {
	fields = append(fields,
		hpack.HeaderField{Name: ":method", Value: http.MethodGet}, hpack.HeaderField{Name: ":scheme", Value: "https"},
		hpack.HeaderField{Name: ":authority", Value: r.Host}, hpack.HeaderField{Name: ":path", Value: r.Target})
	for name, values := range r.Header {
		name = strings.ToLower(name)
		switch name {
		case "host", "connection", "proxy-connection", "keep-alive", "upgrade", "content-length", "transfer-encoding", "trailer":
			continue
		}
		for _, value := range values {
			if name != "te" || value == "trailers" {
				// Clients share the connection: no client may learn from the compression
				// that it has guessed a credential.
				fields = append(fields, hpack.HeaderField{Name: name, Value: value, Sensitive: name == "authorization"})
			}
		}
	}
	return fields
}

var cancelling = guard.At("watch cancellation")

// open begins a stream that ends with ctx at the latest. Its error is errFull or
// ErrRefused if another connection may take the request.
func (c *conn) open(ctx context.Context, r *Request) (*Body, error) {
	b, err := c.send(r)
	if err != nil {
		return nil, err
	}
	b.unwatch = guard.OnDoneWith(ctx, cancelling, (*Body).cancel, b)
	return b, nil
}

func (c *conn) send(r *Request) (*Body, error) {
	c.mu.Lock()
	defer c.unlock()
	if c.maxStreams == 0 || c.nextID > math.MaxInt32 {
		c.goAway(math.MaxInt32)
	}
	switch {
	case c.noNewStreams:
		return nil, ErrRefused
	case len(c.streams) >= int(c.maxStreams):
		return nil, errFull
	}
	fields, size := r.appendFields(make([]hpack.HeaderField, 0, 16)), uint64(0)
	for _, f := range fields {
		size += uint64(f.Size())
	}
	if size > uint64(c.maxHeader) {
		return nil, fmt.Errorf("%w: its header has %d bytes, and the server takes %d", ErrRequest, size, c.maxHeader)
	}
	for _, f := range fields {
		_ = c.encoder.WriteField(f)
	}
	b := &Body{c: c, id: c.nextID, window: streamWindow}
	b.changed.L = &c.mu
	c.streams[b.id] = b
	c.nextID += 2
	piece := c.block.Next(frameSize)
	_ = c.framer.WriteHeaders(http2.HeadersFrameParam{StreamID: b.id, BlockFragment: piece, EndStream: true, EndHeaders: c.block.Len() == 0})
	for c.block.Len() > 0 {
		piece = c.block.Next(frameSize)
		_ = c.framer.WriteContinuation(b.id, c.block.Len() == 0, piece)
	}
	return b, nil
}
