package h1

import (
	"bufio"
	"bytes"
	"io"
	"net"
	"net/http"
	"time"
)

// Detach lets the answer stay open after its handler has returned, without a goroutine
// or a buffer. The writer and the request remain valid, for one goroutine at a time,
// until finish is called, which has to happen exactly once and does not wait. If the head
// was written, the header map is given up: call Header again for trailers.
func (w *responseWriter) Detach() (finish func()) {
	w.refs.Add(1)
	if w.code != 0 && w.trailers == nil {
		w.header = nil
	}
	if w.body == nil && w.c.rd.buffered() == 0 {
		w.c.rd.release()
	}
	return func() {
		if w.release() {
			w.c.spawn((*serverConn).endRequest)
		}
	}
}

// release reports whether the caller had the last reference, and has to end the response.
func (w *responseWriter) release() bool { return w.refs.Add(-1) == 0 }

// AtEnd has f called when the request is over, also if its answer was detached, but not
// after a panic, which closes the connection. last says that no request follows; if it
// is false, all further bytes belong to the next one. A request has one such func.
func (w *responseWriter) AtEnd(f func(last bool)) { w.atEnd = f }

func (w *responseWriter) ended(last bool) {
	if w.atEnd != nil {
		w.atEnd(last)
	}
}

// SetReadDeadline bounds the reads of the request's body. Any goroutine may call it
// until the answer is finished.
func (w *responseWriter) SetReadDeadline(t time.Time) error {
	w.c.in.setDeadline(t)
	return nil
}

// SetWriteDeadline bounds the writes of the answer. Any goroutine may call it until the
// answer is finished.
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
	w.endHead(false)
	_ = w.flush() // the new owner finds the connection broken
	w.err = http.ErrHijacked
	w.body.stop()
	c.in.stopWatching()
	c.in.setDeadline(time.Time{})
	w.clearWriteDeadline()
	c.untrack()
	early := bytes.NewReader(bytes.Clone(c.rd.buf[c.rd.r:c.rd.w]))
	c.rd.release()
	const size = 16 // the least: longer reads and writes go past the buffers
	return c.nc, bufio.NewReadWriter(bufio.NewReaderSize(io.MultiReader(early, &c.in), size), bufio.NewWriterSize(c.nc, size)), nil
}
