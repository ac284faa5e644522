package stall

import (
	"cmp"
	"sync/atomic"
	"time"

	"github.com/kuberelay/kuberelay/internal/run/guard"
)

// QueryTimeout is how long a [Query] waits by default. Normally, a
// lock is held for microseconds.
const QueryTimeout = time.Second

var querying = guard.At("status")

// Query makes a call that may hang, such as for a state behind a lock, and returns in
// bounded time: with the previous result, if there is no newer one.
// The fields are set before the first Start.
type Query[T any] struct {
	// Read is called on a goroutine of its own. It may be called several
	// times at once.
	Read func() T
	// Beat reports a read that hangs. May be nil.
	Beat *Beat
	// Timeout replaces QueryTimeout, if it is not zero.
	Timeout time.Duration

	last    atomic.Pointer[T]
	overdue atomic.Int64 // reads that hang, and are no longer waited for
}

// How a read ends; the first to happen counts.
const (
	answered  = 1
	abandoned = 2
)

// Start starts the query, and returns a func that waits for the answer; call that
// once. If there is no new answer in time, it returns false with the old one,
// or the zero value; while a read hangs, it does so at once.
func (a *Query[T]) Start() (wait func() (value T, current bool)) {
	if a.overdue.Load() > 0 {
		return func() (T, bool) { return a.old(), false }
	}
	timer := time.NewTimer(cmp.Or(a.Timeout, QueryTimeout))
	done := make(chan T, 1)
	var end atomic.Int32
	querying.Go(func() {
		defer func() { // also after a panic
			if !end.CompareAndSwap(0, answered) && a.overdue.Add(-1) == 0 {
				a.Beat.Rest()
			}
		}()
		value := a.Read()
		a.last.Store(&value)
		done <- value
	})
	return func() (T, bool) {
		defer timer.Stop()
		select {
		case value := <-done:
			return value, true
		case <-timer.C:
			if len(done) > 0 { // both, as the caller has waited for something else first
				return <-done, true
			}
		}
		a.overdue.Add(1)
		a.Beat.Within(0)
		if !end.CompareAndSwap(0, abandoned) && a.overdue.Add(-1) == 0 {
			a.Beat.Rest()
		}
		return a.old(), false
	}
}

// Get is Start and the wait in one call.
func (a *Query[T]) Get() (value T, current bool) { return a.Start()() }

func (a *Query[T]) old() (value T) {
	if last := a.last.Load(); last != nil {
		return *last
	}
	return value
}
