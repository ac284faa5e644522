package h2client

import (
	"context"
	"errors"
	"io"
	"net/http"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/net/http2"

	"github.com/kuberelay/kuberelay/internal/run/guard"
)

// ErrEvicted ends a stream whose unread bytes were dropped to stay within the memory bound. What the
// reader has received until then is complete. The server is not at fault.
var ErrEvicted = errors.New("the client has not read the response, and its buffer was needed for others")

// Body is the stream of one request, and the body of its response. It has to be
// closed. Its methods are safe for concurrent use.
type Body struct {
	c       *conn
	unwatch func() bool // stops watching the request's context
	id      uint32
	head    bool // the request is a HEAD
	write   bool // see [Request.Write]
	short   bool // see [Request.Short]
	movable bool // see [Request.Movable]
	reused  bool

	resumable atomic.Bool
	committed atomic.Bool // see [Commit]

	// The connection's mutex guards the rest.
	inFlight    bool // the request is short, and its response has not been read to its end
	upload      upload
	headerDue   time.Time // zero unless [Body.awaitHeader] waits with a timeout
	headerBytes uint32
	interims    []interim      // not passed on yet
	resp        *http.Response // nil: its header has not come
	trailer     http.Header    // goes to resp when the body is read
	unread      queue
	left        int64 // bytes to come; below 0: not known
	window      window
	progress    progress
	err         error // what follows unread; nil: the stream is open
	changed     sync.Cond
	onReady     func()
}

// Conn returns the stream's connection.
func (b *Body) Conn() Conn { return Conn{b.c} }

// Reused reports whether the connection has carried an earlier request, or was idle for a while.
func (b *Body) Reused() bool { return b.reused }

// Bind makes the stream end when ctx does. It follows [Body.Unbind]. Neither is safe for concurrent use.
func (b *Body) Bind(ctx context.Context) {
	b.unwatch = guard.OnDoneWith(ctx, cancelGuard, (*Body).cancel, b)
}

// Unbind lets the stream outlive its context. It returns false if the context has ended already.
func (b *Body) Unbind() bool { return b.unwatch() }

// Read implements io.Reader. What has arrived before an error is read first, except
// with [ErrEvicted]. After io.EOF, the response has its trailer.
func (b *Body) Read(p []byte) (int, error) {
	b.c.mu.Lock()
	defer b.c.unlock()
	for !b.ready() {
		b.changed.Wait()
	}
	if b.unread.size > 0 {
		n := b.unread.read(p)
		b.consumed(n)
		return n, nil
	}
	if b.err == io.EOF {
		for name, values := range b.trailer {
			setTrailer(b.resp, name, values)
		}
		b.trailer = nil
	}
	return 0, b.err
}

// Await waits for all of a body whose Content-Length is at most one frame, and for the first bytes of any
// other. If the stream is aborted before that, Await closes it and returns why.
func (b *Body) Await() error {
	b.c.mu.Lock()
	enough := 1
	if length := b.resp.ContentLength; length > 0 && length <= frameSize {
		enough = int(length)
	}
	for b.unread.size < enough && b.err == nil {
		b.changed.Wait()
	}
	err := b.err
	arrived := b.unread.size >= enough
	b.c.unlock()
	if arrived || err == io.EOF {
		return nil
	}
	_ = b.Close() // never fails
	return err
}

// Ready reports whether Read would return without waiting.
func (b *Body) Ready() bool {
	b.c.mu.Lock()
	defer b.c.mu.Unlock()
	return b.ready()
}

// OnReady calls f once, as soon as Read would return without waiting: with data, at
// the stream's end, or because the request's context has ended. If that is so
// already, it calls f before it returns. f runs without a lock held, and must not
// block: other streams wait for it. OnReady replaces an earlier f that was not called.
func (b *Body) OnReady(f func()) {
	b.c.mu.Lock()
	defer b.c.unlock()
	b.onReady = f
	if b.ready() {
		b.notify()
	}
}

// Close ends the stream, and drops what was not read. It does not wait, and never
// fails.
func (b *Body) Close() error {
	b.unwatch()
	b.c.mu.Lock()
	defer b.c.unlock()
	if b.resp == nil {
		b.c.callbacks = append(b.c.callbacks, b.replaceIfSlow)
	}
	b.discard(http.ErrBodyReadAfterClose)
	return nil
}

// SetResumable says whether the reader could get the unread bytes again with another request. Such
// streams are evicted before others.
func (b *Body) SetResumable(resumable bool) { b.resumable.Store(resumable) }

// SetResumable calls the method of that name, if body is a [Body] or forwards the method to one.
func SetResumable(body io.Reader, resumable bool) {
	if b, ok := body.(interface{ SetResumable(bool) }); ok {
		b.SetResumable(resumable)
	}
}

// Commit says that a short response is being passed on, so that its request can no longer be repeated. From
// then on, it waits for a late ping as long as a write does. Commit does nothing unless body is a [Body].
func Commit(body io.Reader) {
	if b, ok := body.(*Body); ok {
		b.committed.Store(true)
	}
}

// evict frees the stream's memory, unless its reader has caught up since it was chosen.
func (b *Body) evict() {
	b.c.mu.Lock()
	defer b.c.unlock()
	if b.window.usage.buffered > 0 {
		b.discard(ErrEvicted)
	}
}

func (b *Body) cancel(ctx context.Context) {
	cause := context.Cause(ctx)
	b.c.mu.Lock()
	defer b.c.unlock()
	b.reset(http2.ErrCodeCancel, cause)
}

// ready is Ready with the connection's mutex held, as it is in the rest of this
// file.
func (b *Body) ready() bool { return b.unread.size > 0 || b.err != nil }

// notify wakes the reader that waits for the stream to be ready.
func (b *Body) notify() {
	b.changed.Broadcast()
	if b.onReady != nil {
		b.c.callbacks = append(b.c.callbacks, b.onReady)
		b.onReady = nil
	}
}

// reset ends the stream on both sides, unless it has ended.
func (b *Body) reset(code http2.ErrCode, cause error) {
	if b.err == nil {
		_ = b.c.framer.WriteRSTStream(b.id, code)
		b.end(cause)
	}
}

// discard ends the stream and drops its unread bytes. cause also replaces a clean end.
func (b *Body) discard(cause error) {
	b.reset(http2.ErrCodeCancel, cause)
	b.err = cause
	b.unread.clear()
	b.charge()
	b.release()
}

// release frees what a stream holds once it has ended and has no unread bytes.
func (b *Body) release() {
	b.deactivate()
	if b.inFlight {
		b.inFlight = false
		b.c.short--
		b.c.t.short.Add(-1)
	}
}

// end takes an open stream off its connection.
func (b *Body) end(cause error) {
	c := b.c
	b.err = cause
	b.stopUpload()
	b.reserveUnread()
	b.notify()
	delete(c.streams, b.id)
	delete(c.downloads, b.id)
	c.lastUsed = time.Now()
	if c.retired && len(c.streams) == 0 {
		c.end(errIdle)
	}
}
