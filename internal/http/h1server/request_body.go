package h1server

import (
	"errors"
	"io"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kuberelay/kuberelay/internal/http/h1wire"
)

// A response may come before the end of its request's body: an API server sends 401, 403, 413 and 429 that
// way. The client gets the response at once. A short rest of the body is then read and discarded, so that the
// connection can be used again; with more to come, the connection ends after the response: see
// [serverConn.linger].
const (
	maxDiscard     = 256 << 10 // as net/http's maxPostHandlerReadBytes
	discardTimeout = 5 * time.Second
)

// errChunks does not quote the client's bytes, which may be part of a secret.
var errChunks = errors.New("malformed chunked encoding")

// requestBody is the body of a client's request. It reads the connection until it
// ends or is stopped. A request without a body has a nil requestBody.
type requestBody struct {
	c       *serverConn
	left    atomic.Int64 // bytes to come; below 0: unknown
	stopped atomic.Bool

	// readLock is held while the connection is read, and guards what follows. It is a channel because time in
	// [testing/synctest] stands still while a goroutine waits for a mutex.
	readLock chan struct{}
	chunk    h1wire.ChunkReader
	trailer  http.Header // the request's
	err      error       // returned by all further reads

	// continuePending is nil unless the client waits for 100 Continue. It holds whether the 100 has still to
	// be sent, and is empty while a header block is being written.
	continuePending chan bool
}

func newRequestBody(c *serverConn, r *http.Request) *requestBody {
	b := &requestBody{c: c, readLock: make(chan struct{}, 1), trailer: r.Trailer}
	b.left.Store(r.ContentLength)
	if r.ProtoMinor > 0 && expectsContinue(r.Header) {
		b.continuePending = make(chan bool, 1)
		b.continuePending <- true
	}
	c.in.setDeadline(time.Time{}) // the handler sets the body's deadline
	return b
}

// Read returns io.EOF with the last bytes, if it can. A failure of the connection ends
// the request's context.
func (b *requestBody) Read(p []byte) (int, error) {
	b.readLock <- struct{}{}
	defer func() { <-b.readLock }()
	switch {
	case b.err != nil:
		return 0, b.err
	case b.stopped.Load():
		return 0, http.ErrBodyReadAfterClose
	}
	b.sendContinue()
	n, err := b.read(p)
	switch {
	case err == io.EOF:
		b.c.in.watchDisconnect()
	case err != nil && err != errChunks && !b.stopped.Load():
		b.c.cancel(nil)
	}
	return n, err
}

// read is called with readLock held.
func (b *requestBody) read(p []byte) (n int, err error) {
	if left := b.left.Load(); left >= 0 {
		n, err = b.c.rd.Read(p[:min(int64(len(p)), left)])
		err = h1wire.UnexpectedEOF(err)
		if b.left.Add(-int64(n)) == 0 {
			err = io.EOF
		}
	} else if n, err = b.chunk.Read(&b.c.rd, p); errors.Is(err, h1wire.ErrMalformed) {
		err = errChunks
	}
	switch {
	case err == io.EOF:
		for name := range b.trailer { // fields that were not announced are dropped
			b.trailer[name] = b.chunk.Trailer[name]
		}
		b.left.Store(0)
	case err != nil:
		b.left.Store(-1)
	}
	b.err = err
	return n, err
}

// Close makes later reads fail.
func (b *requestBody) Close() error {
	b.stopped.Store(true)
	return nil
}

// pending reports whether the body has not been read to its end.
func (b *requestBody) pending() bool { return b != nil && b.left.Load() != 0 }

// discardable reports whether the rest of the body, if any, is short and certain to come. A client that sends
// Expect may stop when it sees a response.
func (b *requestBody) discardable() bool {
	if b == nil {
		return true
	}
	left := b.left.Load()
	if left == 0 {
		return true
	}
	return left > 0 && left <= maxDiscard && b.continuePending == nil
}

// stopAndLock makes later reads fail, and takes readLock. A read in progress may continue until the deadline.
func (b *requestBody) stopAndLock(deadline time.Time) {
	b.stopped.Store(true)
	b.c.in.setDeadline(deadline)
	b.readLock <- struct{}{}
}

// stop waits for a read in progress, and makes later reads fail.
func (b *requestBody) stop() {
	if b != nil {
		b.stopAndLock(past)
		<-b.readLock
	}
}

// discard reads the rest of the body, and reports whether all of it came in time.
func (b *requestBody) discard(until time.Time) bool {
	b.stopAndLock(until)
	defer func() { <-b.readLock }()
	buf := discardBuffers.Get().(*[32 << 10]byte)
	defer discardBuffers.Put(buf)
	for b.err == nil {
		_, _ = b.read(buf[:]) // read keeps its error in b.err
	}
	b.err = http.ErrBodyReadAfterClose // a late reader has not seen the whole body
	return !b.pending()
}

var discardBuffers = sync.Pool{New: func() any { return new([32 << 10]byte) }}
