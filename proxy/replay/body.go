package replay

import (
	"errors"
	"io"
	"sync"
	"sync/atomic"
)

// ErrNotKept is the read error of an attempt that needs bytes which are no
// longer kept.
var ErrNotKept = errors.New("request body cannot be sent again: it exceeds the size that is kept for retries")

// maxHeld is how many bytes of request bodies the process keeps for retries at
// most, over all requests.
const maxHeld = 256 << 20

var held atomic.Int64

// Body lets several attempts send one request body: bytes read from the client
// are kept, up to a limit, and read again from there. Each attempt has its own
// reader. A reader that a lost attempt has left waiting for the client does no
// harm, because every byte from the client goes into the buffer first.
type Body struct {
	client io.ReadCloser
	limit  int64

	// turn is full while the client is read, for as long as that takes. It is taken before
	// mu, and no mutex because under [testing/synctest] time stands still for those.
	turn chan struct{}

	mu   sync.Mutex // guards what follows, and is never held while something waits
	kept []byte
	gone bool // bytes were dropped: only the first reader can go on
	end  error
	read int64 // bytes received from the client so far
}

// New returns a Body that keeps up to limit bytes of what the client sends.
func New(client io.ReadCloser, limit int64) *Body {
	return &Body{client: client, limit: limit, turn: make(chan struct{}, 1)}
}

// Rewindable reports whether a further attempt would see the whole body.
func (b *Body) Rewindable() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return !b.gone && (b.end == nil || b.end == io.EOF)
}

// Reader returns the body from its beginning, for one attempt.
func (b *Body) Reader() io.ReadCloser { return &reader{body: b} }

// Release frees the kept bytes.
func (b *Body) Release() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.drop()
	b.gone = true
}

func (b *Body) drop() {
	held.Add(-int64(cap(b.kept)))
	b.kept = nil
}

// keep appends p to the buffer, or drops the buffer when that is too much.
func (b *Body) keep(p []byte) {
	if b.gone {
		return
	}
	if int64(len(b.kept)+len(p)) > b.limit {
		b.drop()
		b.gone = true
		return
	}
	before := cap(b.kept)
	b.kept = append(b.kept, p...)
	if grown := int64(cap(b.kept) - before); grown > 0 && held.Add(grown) > maxHeld {
		b.drop()
		b.gone = true
	}
}

type reader struct {
	body *Body
	at   int64
}

func (r *reader) Read(p []byte) (int, error) {
	if n, err := r.again(p); n > 0 || err != nil {
		return n, err
	}
	b := r.body
	b.turn <- struct{}{}
	defer func() { <-b.turn }()
	if n, err := r.again(p); n > 0 || err != nil { // another reader was faster
		return n, err
	}
	n, err := b.client.Read(p)
	b.mu.Lock()
	defer b.mu.Unlock()
	b.keep(p[:n])
	b.read += int64(n)
	r.at += int64(n)
	b.end = err
	return n, err
}

// again reads kept bytes. It returns 0 bytes and no error if the next ones have
// to come from the client.
func (r *reader) again(p []byte) (int, error) {
	b := r.body
	b.mu.Lock()
	defer b.mu.Unlock()
	switch {
	case r.at == b.read:
		return 0, b.end
	case b.gone:
		return 0, ErrNotKept
	}
	n := copy(p, b.kept[r.at:])
	r.at += int64(n)
	return n, nil
}

// Close ends one attempt's reading; the client's body stays open for the next.
func (r *reader) Close() error { return nil }
