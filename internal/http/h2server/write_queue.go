package h2server

import (
	"bytes"
	"sync"

	"github.com/kuberelay/kuberelay/internal/run/batch"
)

// maxQueued is the most that one TLS record holds, so a longer queue would save no system call.
const maxQueued = 16 << 10

// writeQueue holds net/http's small writes until the connection's writer gets its turn. net/http flushes
// after a response's headers and again after its body, each time on a new goroutine. Through the queue, both
// leave in one write, together with the other responses that are ready.
type writeQueue struct {
	filled chan struct{} // has a value after bytes were added to an empty queue

	mu       sync.Mutex    // guards the fields below
	bytes    *bytes.Buffer // nil while the queue is empty
	disabled bool
}

var queueBuffers = sync.Pool{New: func() any { return new(bytes.Buffer) }}

// add reports whether the queue has taken p.
func (q *writeQueue) add(p []byte) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	switch {
	case q.disabled, len(p) > maxQueued, q.bytes != nil && q.bytes.Len()+len(p) > maxQueued:
		return false
	case q.bytes == nil:
		q.bytes, _ = queueBuffers.Get().(*bytes.Buffer)
		q.bytes.Reset()
		select {
		case q.filled <- struct{}{}:
		default:
		}
	}
	q.bytes.Write(p)
	return true
}

// take empties the queue. It returns nil, or a buffer that the caller returns to queueBuffers.
func (q *writeQueue) take() (taken *bytes.Buffer) {
	q.mu.Lock()
	defer q.mu.Unlock()
	taken = q.bytes
	q.bytes = nil
	return taken
}

// disable makes the queue take nothing more. It precedes net/http's graceful shutdown, which closes
// the connection a second after the last write has returned, however slowly the client reads.
func (q *writeQueue) disable() {
	q.mu.Lock()
	defer q.mu.Unlock()
	q.disabled = true
}

// writeQueued is the connection's writer. It returns when the connection has ended or is broken.
func (c *conn) writeQueued() {
	for {
		select {
		case <-c.out.queue.filled:
		case <-c.ctx.Done():
			return
		}
		batch.Yield()
		if c.flush(nil) != nil {
			return
		}
	}
}
