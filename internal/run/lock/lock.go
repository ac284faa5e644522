// Package lock is a mutex for operations that people wait for, such as a reload. A waiter can
// give up, and learns for how long the mutex has been held.
package lock

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/kuberelay/kuberelay/internal/run/stall"
)

// Mutex is a mutex whose waiters are served in order, and can time out.
type Mutex struct {
	holder string
	atMost time.Duration
	beat   *stall.Beat

	held  chan struct{} // cap 1: full while the mutex is held
	since atomic.Int64  // Unix nanoseconds; zero: free
}

// New returns a free mutex. holder names what holds it, for errors: "a reload". The beat, which
// may be nil, reports a stall when the mutex is held for longer than atMost.
func New(holder string, atMost time.Duration, beat *stall.Beat) *Mutex {
	return &Mutex{holder: holder, atMost: atMost, beat: beat, held: make(chan struct{}, 1)}
}

// BusyError is the error of a waiter that gave up.
type BusyError struct {
	holder string
	since  int64 // as Mutex.since
}

func (e *BusyError) Error() string {
	if e.since == 0 {
		return fmt.Sprintf("timed out waiting for %s: try again", e.holder)
	}
	return fmt.Sprintf("%s that began %v ago has not ended: try again, and see kuberelay status for what is stuck",
		e.holder, time.Since(time.Unix(0, e.since)).Round(time.Second))
}

// Lock waits for as long as it takes.
func (m *Mutex) Lock() {
	m.held <- struct{}{}
	m.begin()
}

// TryLock does not wait.
func (m *Mutex) TryLock() bool {
	select {
	case m.held <- struct{}{}:
		m.begin()
		return true
	default:
		return false
	}
}

// Await is Lock for at most d, or until ctx ends. It takes a free mutex even if ctx has ended.
// Its error is a [*BusyError].
func (m *Mutex) Await(ctx context.Context, d time.Duration) error {
	if m.TryLock() {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, d)
	defer cancel()
	select {
	case m.held <- struct{}{}:
		m.begin()
		return nil
	case <-ctx.Done():
		return &BusyError{m.holder, m.since.Load()}
	}
}

func (m *Mutex) begin() {
	m.since.Store(time.Now().UnixNano())
	m.beat.Within(m.atMost)
}

// Unlock frees the mutex.
func (m *Mutex) Unlock() {
	m.since.Store(0)
	m.beat.Rest()
	<-m.held
}
