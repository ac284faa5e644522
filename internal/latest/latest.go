// Package latest makes queries that may hang, such as for a state behind a
// lock, and returns a result in bounded time: the previous one, if there is no
// newer.
package latest

import (
	"cmp"
	"sync/atomic"
	"time"

	"github.com/kuberelay/kuberelay/internal/guard"
	"github.com/kuberelay/kuberelay/internal/pulse"
)

// Patience is how long to wait for an answer, unless it has its own. Normally, a
// lock is held for microseconds.
const Patience = time.Second

var asking = guard.At("status")

// Answer is the answer to one question. The fields are set before the first Ask.
type Answer[T any] struct {
	// Question is called on a goroutine of its own. It may be called several
	// times at once.
	Question func() T
	// Pulse reports a question that hangs. May be nil.
	Pulse *pulse.Beat
	// Patience replaces the constant of that name, if it is not zero.
	Patience time.Duration

	last    atomic.Pointer[T]
	overdue atomic.Int64 // questions that hang, and are no longer waited for
}

// How a question ends: first come, first served.
const (
	answered  = 1
	abandoned = 2
)

// Ask starts the query, and returns a func that waits for the answer; call that
// once. If there is no new answer in time, it returns false with the old one,
// or the zero value; while a question hangs, it does so at once.
func (a *Answer[T]) Ask() (wait func() (value T, current bool)) {
	if a.overdue.Load() > 0 {
		return func() (T, bool) { return a.old(), false }
	}
	timer := time.NewTimer(cmp.Or(a.Patience, Patience))
	done := make(chan T, 1)
	var end atomic.Int32
	asking.Go(func() {
		defer func() { // also after a panic
			if !end.CompareAndSwap(0, answered) && a.overdue.Add(-1) == 0 {
				a.Pulse.Rest()
			}
		}()
		value := a.Question()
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
		a.Pulse.Within(0)
		if !end.CompareAndSwap(0, abandoned) && a.overdue.Add(-1) == 0 {
			a.Pulse.Rest()
		}
		return a.old(), false
	}
}

// Get is Ask and the wait in one call.
func (a *Answer[T]) Get() (value T, current bool) { return a.Ask()() }

func (a *Answer[T]) old() (value T) {
	if last := a.last.Load(); last != nil {
		return *last
	}
	return value
}
