package guard

import (
	"context"
	"errors"
	"runtime/debug"
	"sync"
	"sync/atomic"
	"time"
)

// ErrPanicked is the result of work that panicked.
var ErrPanicked = errors.New("it failed because of a bug in kuberelay (a panic): see the log")

// A Place is one kind of work that runs on goroutines of its own. Its methods
// are safe for concurrent use.
//
// Some methods take funcs in a parameter named "then". Those run after f on the same goroutine, whether f
// returned or panicked, to deliver the result that other goroutines wait for.
type Place struct {
	name    string
	planted atomic.Pointer[planted] // nil except in tests
}

// planted makes the next runs panic, for tests.
type planted struct {
	text string
	left atomic.Int64
}

// Name is the place's name in the metric and the log.
func (p *Place) Name() string { return p.name }

// Do runs f on the caller's goroutine, and reports whether it returned: false means that it panicked, which
// has been reported. runtime.Goexit is not intercepted.
func (p *Place) Do(f func()) (returned bool) {
	defer func() {
		if returned {
			return
		}
		if value := recover(); value != nil {
			report(Panic{Where: p.name, Value: value, Stack: debug.Stack()})
		}
	}()
	if next := p.planted.Load(); next != nil && next.left.Add(-1) >= 0 {
		panic(next.text)
	}
	f()
	return true
}

// finish runs the funcs that follow f. They do not count as runs of the place,
// so a planted panic does not hit them.
func (p *Place) finish(then []func()) {
	last := Place{name: p.name}
	for _, f := range then {
		last.Do(f)
	}
}

// Go runs f on a goroutine of its own.
func (p *Place) Go(f func(), then ...func()) {
	go func() {
		defer p.finish(then)
		p.Do(f)
	}()
}

// GoIn runs f on a new goroutine that the group waits for.
func (p *Place) GoIn(group *sync.WaitGroup, f func(), then ...func()) {
	group.Go(func() {
		defer p.finish(then)
		p.Do(f)
	})
}

// GoLoopIn keeps a loop running, as [Place.Keep] does, on a goroutine that the group
// waits for.
func (p *Place) GoLoopIn(ctx context.Context, group *sync.WaitGroup, loop func(), then ...func()) {
	group.Go(func() {
		defer p.finish(then)
		p.Keep(ctx, loop)
	})
}

// GoLoop keeps a loop running, as [Place.Keep] does, on a goroutine of its own.
func (p *Place) GoLoop(ctx context.Context, loop func()) { go p.Keep(ctx, loop) }

// After is time.AfterFunc. If f panics, it is tried again, see [attempts].
func (p *Place) After(d time.Duration, f func()) *time.Timer {
	return time.AfterFunc(d, func() { p.doWithRetries(f) })
}

// OnDone is context.AfterFunc. If f panics, it is tried again, see [attempts].
func (p *Place) OnDone(ctx context.Context, f func(), then ...func()) (stop func() bool) {
	return afterFunc(ctx, func() {
		defer p.finish(then)
		p.doWithRetries(f)
	})
}

// afterFunc is [context.AfterFunc]. Contexts of package cancelable have a cheaper way.
func afterFunc(ctx context.Context, f func()) (stop func() bool) {
	if ctx, ok := ctx.(interface{ OnEnd(func()) func() bool }); ok {
		return ctx.OnEnd(f)
	}
	return context.AfterFunc(ctx, f)
}

// OnDoneWith is [Place.OnDone] for code that runs for every request: f gets its
// data as an argument, which saves the allocation of a closure.
func OnDoneWith[T any](ctx context.Context, p *Place, f func(T, context.Context), with T) (stop func() bool) {
	return afterFunc(ctx, func() { p.doWithRetries(func() { f(with, ctx) }) })
}

// pause is the time between a panic and the next attempt, so that work which
// panics at once does not use up a core.
const pause = time.Second

// attempts is how often a timer's or context's callback is tried if it panics. Nothing else would do its
// work.
const attempts = 3

func (p *Place) doWithRetries(f func()) {
	for n := 1; !p.Do(f) && n < attempts; n++ {
		time.Sleep(pause)
	}
}

// Keep runs a loop on the caller's goroutine until it returns. If it panics, it starts again after a second,
// unless ctx has ended: its work must not stop permanently.
func (p *Place) Keep(ctx context.Context, loop func()) {
	for !p.Do(loop) {
		select {
		case <-time.After(pause):
		case <-ctx.Done():
			return
		}
	}
}

// Plant makes the next runs at this place panic with the text before they do anything. It is for tests, see
// package plant. The returned func cancels the remaining panics, and returns how many have not happened.
func (p *Place) Plant(text string, runs int) (clear func() (left int)) {
	next := &planted{text: text}
	next.left.Store(int64(runs))
	p.planted.Store(next)
	return func() int {
		p.planted.CompareAndSwap(next, nil)
		return int(max(next.left.Load(), 0))
	}
}
