package replay

import (
	"context"
	"io"
	"math/bits"
	"sync"
	"time"

	"github.com/kuberelay/kuberelay/internal/run/guard"
)

const (
	// stallTimeout and bufferTimeout are how long [Body.Buffer] waits for the next bytes, and for the whole
	// body. A slower body is streamed, so that the API server can reject it or time it out.
	stallTimeout  = time.Second
	bufferTimeout = 30 * time.Second
	// firstBuffer is how much memory a body gets before any of it has arrived.
	firstBuffer = 64 << 10
)

var bufferGuard = guard.At("request body's buffer")

// Buffer reads a body of the given size ahead of its first reader, and returns it. The result is nil if the
// body does not fit into the memory for retries, if reading fails, or if the client is slow. Either way,
// [Body.Reader] still begins at the first byte.
func (b *Body) Buffer(ctx context.Context, size int64) []byte {
	if size <= 0 || size > b.limit {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, bufferTimeout)
	defer cancel()
	stalled := bufferGuard.After(stallTimeout, cancel)
	bufferGuard.Go(func() {
		defer stalled.Stop()
		for b.readAhead(ctx, size) {
			stalled.Reset(stallTimeout)
		}
	}, cancel)
	<-ctx.Done()
	b.mu.Lock()
	defer b.mu.Unlock()
	readFailed := b.end != nil && b.end != io.EOF
	if int64(len(b.kept)) != size || readFailed {
		return nil
	}
	return b.kept
}

// readAhead reads once from the client into the buffer, and reports whether to continue.
func (b *Body) readAhead(ctx context.Context, size int64) bool {
	b.readLock <- struct{}{}
	defer func() { <-b.readLock }()
	if ctx.Err() != nil {
		return false
	}
	room := b.reserve(size)
	if len(room) == 0 {
		return false
	}
	n, err := b.client.Read(room)
	b.mu.Lock()
	defer b.mu.Unlock()
	if !b.dropped {
		b.kept = b.kept[:len(b.kept)+n]
	}
	b.read += int64(n)
	b.end = err
	return err == nil && b.read < size
}

// reserve returns the free end of the buffer, which is empty if there is no memory. The buffer grows only as
// bytes arrive, so that announcing a large body takes little from other clients.
func (b *Body) reserve(size int64) []byte {
	b.mu.Lock()
	defer b.mu.Unlock()
	if have := int64(cap(b.kept)); b.read == have && !b.dropped {
		class := bits.Len64(uint64(min(size, max(firstBuffer, 16*have)) - 1))
		if held.TryAcquire(b.owner, 1<<class-have, maxHeld) {
			defer putBuffer(b.kept)
			b.kept = append(getBuffer(class), b.kept...)
		}
	}
	return b.kept[len(b.kept):cap(b.kept)]
}

// Recycle is like [Body.Release], but also returns the buffer to a pool. Call it only after a successful
// [Body.Buffer] whose result is no longer referenced.
func (b *Body) Recycle() {
	b.mu.Lock()
	defer b.mu.Unlock()
	putBuffer(b.kept)
	b.drop()
}

// buffers has a pool for each capacity that is a power of two. Allocating a large body takes about as much CPU
// as sending it.
var buffers [64]sync.Pool

func getBuffer(class int) []byte {
	if buffer, ok := buffers[class].Get().(*[]byte); ok {
		return *buffer
	}
	return make([]byte, 0, 1<<class)
}

func putBuffer(buffer []byte) {
	if size := uint(cap(buffer)); bits.OnesCount(size) == 1 {
		buffers[bits.TrailingZeros(size)].Put(new(buffer[:0]))
	}
}
