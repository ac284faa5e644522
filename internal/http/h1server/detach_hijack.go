package h1server

import (
	"bufio"
	"bytes"
	"io"
	"net"
	"net/http"
	"time"
)

// Detach lets the response stay open after its handler has returned, without a goroutine or a buffer. The
// writer and the request remain valid, for one goroutine at a time, until finish is called, which has to
// happen exactly once and does not wait. If the headers were written, the header map is released: call Header
// again for trailers.
func (w *responseWriter) Detach() (finish func()) {
	w.refs.Add(1)
	if w.code != 0 && w.trailers == nil {
		w.header = nil
	}
	if w.body == nil && w.c.rd.Buffered() == 0 {
		w.c.rd.Release()
	}
	return func() {
		if w.release() {
			w.c.spawn((*serverConn).endRequest)
		}
	}
}

// release reports whether the caller had the last reference, and has to end the response.
func (w *responseWriter) release() bool { return w.refs.Add(-1) == 0 }

// AtEnd registers f to be called when the request is over, even if its response was detached. f is not called
// after a panic, which closes the connection. last is true if no request follows; otherwise all further bytes
// belong to the next request. A second call replaces f.
func (w *responseWriter) AtEnd(f func(last bool)) { w.atEnd = f }

func (w *responseWriter) ended(last bool) {
	if w.atEnd != nil {
		w.atEnd(last)
	}
}

// SetReadDeadline bounds the reads of the request's body. Any goroutine may call it until the response is
// finished.
func (w *responseWriter) SetReadDeadline(t time.Time) error {
	w.c.in.setDeadline(t)
	return nil
}

// SetWriteDeadline bounds the writes of the response. Any goroutine may call it until the response is
// finished.
func (w *responseWriter) SetWriteDeadline(t time.Time) error {
	w.timed.Store(true)
	return w.c.nc.SetWriteDeadline(t)
}

func (w *responseWriter) clearWriteDeadline() {
	if w.timed.Swap(false) {
		_ = w.c.nc.SetWriteDeadline(time.Time{}) // fails on a closed connection, as writes do
	}
}

// Hijack implements [http.Hijacker]. What was written is sent first, and reads of the
// request's body fail from then on.
func (w *responseWriter) Hijack() (net.Conn, *bufio.ReadWriter, error) {
	if w.err == http.ErrHijacked {
		return nil, nil, w.err
	}
	c := w.c
	w.endHeaders(false)
	_ = w.flush() // the new owner finds the connection broken
	w.err = http.ErrHijacked
	w.body.stop()
	c.in.stopWatching()
	c.in.setDeadline(time.Time{})
	w.clearWriteDeadline()
	c.untrack()
	early := bytes.NewReader(bytes.Clone(c.rd.Peek()))
	c.rd.Release()
	const size = 16 // bufio's minimum: longer reads and writes bypass the buffers
	buffered := bufio.NewReaderSize(io.MultiReader(early, &c.in), size)
	return c.nc, bufio.NewReadWriter(buffered, bufio.NewWriterSize(c.nc, size)), nil
}
