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

var queryGuard = guard.At("status")

// Query wraps a call that may hang, such as reading state behind a lock. If the call does not return in time,
// Query returns the previous result. Set the fields before the first Start.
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
	completed = 1
	abandoned = 2
)

// Start starts the query, and returns a func that waits for the result and must be called once. After the
// timeout, the func returns the previous result, or the zero value, and false. While an earlier read still
// hangs, it does so without waiting.
func (a *Query[T]) Start() (wait func() (value T, current bool)) {
	if a.overdue.Load() > 0 {
		return func() (T, bool) { return a.old(), false }
	}
	timer := time.NewTimer(cmp.Or(a.Timeout, QueryTimeout))
	done := make(chan T, 1)
	var end atomic.Int32
	queryGuard.Go(func() {
		value := a.Read()
		a.last.Store(&value)
		done <- value
	}, func() { // also after a panic
		if !end.CompareAndSwap(0, completed) && a.overdue.Add(-1) == 0 {
			a.Beat.Rest()
		}
	})
	return func() (T, bool) {
		defer timer.Stop()
		select {
		case value := <-done:
			return value, true
		case <-timer.C:
			if len(done) > 0 { // both channels can be ready if the caller waits late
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
