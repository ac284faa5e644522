package h1server

import (
	"net"
	"net/http"
	"strconv"
	"sync"
	"sync/atomic"

	"github.com/kuberelay/kuberelay/internal/http/h1wire"
)

const (
	// writeBufferSize holds what is written between two flushes. Longer writes bypass it.
	writeBufferSize = 16 << 10
	// maxUnframed is how much of a body without a Content-Length is held back, so that a
	// short one gets a length instead of chunks, as from net/http.
	maxUnframed = 2 << 10
)

var writeBuffers = sync.Pool{New: func() any { return new([writeBufferSize]byte) }}

// responseWriter is the [http.ResponseWriter] of a connection's current request. It has a buffer only while
// there is something to send.
type responseWriter struct {
	c      *serverConn
	header http.Header
	refs   atomic.Int32 // the handler, and the caller of Detach
	timed  atomic.Bool  // a write deadline is set
	responseState
}

// responseState is the state that is reset for each response.
type responseState struct {
	body  *requestBody
	atEnd func(last bool)

	code       int      // 0: no final header block was written
	headersEnd int      // the offset in out at which endHeaders inserts its fields; 0: no headers are pending
	length     int64    // Content-Length; below 0: none
	written    int64    // bytes of the body
	trailers   []string // the names announced in the Trailer header

	head      bool // the request's method is HEAD
	http10    bool // the request's protocol is HTTP/1.0
	chunked   bool
	last      bool // the connection ends after this response
	saysClose bool // the handler's own header has Connection: close

	pooled *[writeBufferSize]byte
	out    []byte // not sent yet
	err    error  // returned by all further writes
}

func (w *responseWriter) begin(r *http.Request) {
	w.refs.Store(1)
	w.length = -1
	w.head = r.Method == http.MethodHead
	w.http10 = r.ProtoMinor == 0
	// What follows a CONNECT may be data for the tunnel, and must not be read as a request (RFC 9931 §8).
	w.last = r.Close || r.Method == http.MethodConnect
}

// reset forgets a response that was sent.
func (w *responseWriter) reset() {
	w.header = clearForReuse(w.header)
	w.responseState = responseState{}
	w.clearWriteDeadline()
}

// Header implements [http.ResponseWriter].
func (w *responseWriter) Header() http.Header {
	if w.header == nil {
		w.header = make(http.Header)
	}
	return w.header
}

// Write implements [http.ResponseWriter].
func (w *responseWriter) Write(p []byte) (int, error) {
	w.WriteHeader(http.StatusOK)
	switch {
	case w.err != nil || len(p) == 0:
		return 0, w.err
	case !h1wire.StatusHasBody(w.code):
		return 0, http.ErrBodyNotAllowed
	case w.length >= 0 && w.written+int64(len(p)) > w.length:
		return 0, http.ErrContentLength
	}
	w.written += int64(len(p))
	if w.length >= 0 || w.written > maxUnframed {
		w.endHeaders(false)
	}
	if w.head {
		return len(p), nil
	}
	if w.chunked {
		w.out = appendChunkSize(w.buffer(), len(p))
	}
	if w.headersEnd > 0 || len(w.out)+len(p)+len(h1wire.CRLF) <= writeBufferSize {
		w.out = append(w.buffer(), p...)
	} else if err := w.send(p); err != nil {
		return 0, err
	}
	if w.chunked {
		w.out = append(w.buffer(), h1wire.CRLF...)
	}
	return len(p), nil
}

func appendChunkSize(b []byte, n int) []byte {
	return append(strconv.AppendInt(b, int64(n), 16), h1wire.CRLF...)
}

// FlushError sends what was written: see [http.ResponseController.Flush].
func (w *responseWriter) FlushError() error {
	w.WriteHeader(http.StatusOK)
	w.endHeaders(false)
	return w.flush()
}

// complete ends the headers and the body after the handler is done. It only buffers, and never blocks.
func (w *responseWriter) complete() {
	w.WriteHeader(http.StatusOK)
	w.endHeaders(true)
	if w.chunked {
		w.out = w.appendTrailer(append(w.buffer(), "0\r\n"...))
	}
	if w.written < w.length && !w.head { // the client must not wait for the rest
		w.last = true
	}
}

// buffer returns out, to append to.
func (w *responseWriter) buffer() []byte {
	if w.pooled == nil {
		w.pooled = writeBuffers.Get().(*[writeBufferSize]byte)
		w.out = w.pooled[:0]
	}
	return w.out
}

func (w *responseWriter) flush() error { return w.send(nil) }

// send writes the buffer and then p. Without TLS, that takes one system call. A failure cancels the request's
// context.
func (w *responseWriter) send(p []byte) error {
	if w.err != nil {
		return w.err
	}
	switch {
	case len(p) > 0 && len(w.out) > 0:
		_, w.err = (&net.Buffers{w.out, p}).WriteTo(w.c.nc)
	case len(p) > 0:
		_, w.err = w.c.nc.Write(p)
	case len(w.out) > 0:
		_, w.err = w.c.nc.Write(w.out)
	}
	if w.pooled != nil {
		writeBuffers.Put(w.pooled)
		w.pooled = nil
		w.out = nil
	}
	if w.err != nil {
		w.c.cancel(nil)
	}
	return w.err
}
