package daemon

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kuberelay/kuberelay/internal/run/stall"
)

// lock is a mutex for operations that people wait for, such as a reload. Those who wait
// can give up, and learn for how long it has been held.
type lock struct {
	held   string        // what holds it, for errors
	atMost time.Duration // it counts as stuck when it is held for longer
	beat   *stall.Beat

	mu    sync.Mutex
	since atomic.Int64 // Unix nanoseconds; zero: free
}

// busyError is why an operation was not begun.
type busyError struct {
	held  string
	since time.Time // zero: the lock was free in between
}

func (e *busyError) Error() string {
	if e.since.IsZero() {
		return fmt.Sprintf("busy with %s again and again: try again", e.held)
	}
	return fmt.Sprintf("%s that began %v ago has not ended: try again, and see kuberelay status for what is stuck",
		e.held, time.Since(e.since).Round(time.Second))
}

// Lock waits for as long as it takes.
func (l *lock) Lock() {
	l.mu.Lock()
	l.begin()
}

// TryLock does not wait.
func (l *lock) TryLock() bool {
	if !l.mu.TryLock() {
		return false
	}
	l.begin()
	return true
}

// await is Lock for at most d, or until ctx ends. Its error is a [*busyError].
func (l *lock) await(ctx context.Context, d time.Duration) error {
	ctx, cancel := context.WithTimeout(ctx, d)
	defer cancel()
	if poll(ctx, 5*time.Millisecond, l.TryLock) {
		return nil
	}
	busy := &busyError{held: l.held}
	if since := l.since.Load(); since != 0 {
		busy.since = time.Unix(0, since)
	}
	return busy
}

func (l *lock) begin() {
	l.since.Store(time.Now().UnixNano())
	l.beat.Within(l.atMost)
}

// Unlock frees it.
func (l *lock) Unlock() {
	l.since.Store(0)
	l.beat.Rest()
	l.mu.Unlock()
}
