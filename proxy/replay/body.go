package replay

import (
	"errors"
	"io"
	"sync"

	"github.com/kuberelay/kuberelay/internal/run/fairshare"
)

// ErrNotKept is the read error of an attempt that needs bytes which are no
// longer kept.
var ErrNotKept = errors.New("request body cannot be sent again: it exceeds the size that is kept for retries")

// maxHeld is how many bytes of request bodies the process keeps for retries at
// most, over all requests.
const maxHeld = 256 << 20

var held fairshare.Usage

// Body lets several attempts send one request body. It keeps the bytes that it reads from the
// client, up to a limit, and replays them for later attempts. Each attempt has its own reader. An
// abandoned attempt's reader may still be blocked on the client. That does no harm, because every
// byte from the client goes into the buffer first.
type Body struct {
	client io.ReadCloser
	owner  string // whose share of maxHeld the kept bytes count against
	limit  int64

	// readLock is a lock that is held during each read from the client, however long that takes. It is
	// taken before mu. It is a channel because under [testing/synctest], time does not advance
	// while a goroutine waits for a mutex.
	readLock chan struct{}

	mu      sync.Mutex // guards the fields below, and is never held during a blocking call
	kept    []byte
	dropped bool // bytes were dropped, so only the first reader can continue
	end     error
	read    int64 // bytes received from the client so far
}

// New returns a Body that keeps up to limit bytes of what the client sends. owner names the client, so
// that the bodies of one client cannot take all of the memory that the process has for retries.
func New(owner string, client io.ReadCloser, limit int64) *Body {
	return &Body{client: client, owner: owner, limit: limit, readLock: make(chan struct{}, 1)}
}

// Rewindable reports whether a further attempt would see the whole body.
func (b *Body) Rewindable() bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return !b.dropped && (b.end == nil || b.end == io.EOF)
}

// Reader returns the body from its beginning, for one attempt.
func (b *Body) Reader() io.ReadCloser { return &reader{body: b} }

// Release frees the kept bytes.
func (b *Body) Release() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.drop()
}

func (b *Body) drop() {
	held.Release(b.owner, int64(cap(b.kept)))
	b.kept = nil
	b.dropped = true
}

// keep appends p to the buffer, or drops the buffer if it would exceed a limit.
func (b *Body) keep(p []byte) {
	if b.dropped {
		return
	}
	if int64(len(b.kept)+len(p)) > b.limit {
		b.drop()
		return
	}
	kept := b.kept
	kept = append(kept, p...)
	if grown := int64(cap(kept) - cap(b.kept)); grown > 0 && !held.TryAcquire(b.owner, grown, maxHeld) {
		b.drop()
		return
	}
	b.kept = kept
}

type reader struct {
	body *Body
	at   int64
}

func (r *reader) Read(p []byte) (int, error) {
	if n, err := r.readKept(p); n > 0 || err != nil {
		return n, err
	}
	b := r.body
	b.readLock <- struct{}{}
	defer func() { <-b.readLock }()
	if n, err := r.readKept(p); n > 0 || err != nil { // another reader was faster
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

// readKept reads kept bytes. It returns 0 bytes and no error if the next ones have
// to come from the client.
func (r *reader) readKept(p []byte) (int, error) {
	b := r.body
	b.mu.Lock()
	defer b.mu.Unlock()
	switch {
	case r.at == b.read:
		return 0, b.end
	case b.dropped:
		return 0, ErrNotKept
	}
	n := copy(p, b.kept[r.at:])
	r.at += int64(n)
	return n, nil
}

// Close ends one attempt's reading; the client's body stays open for the next.
func (r *reader) Close() error { return nil }
