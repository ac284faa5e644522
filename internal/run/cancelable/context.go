// Package cancelable is [context.WithCancelCause] for the data path.
//
// A standard context makes a channel and a map as soon as anything depends on it, which
// takes 4 % of a short request's CPU time and 1 KiB of each watch's memory. One of this
// package has a list instead, and makes a standard one only if it is asked for its channel
// or its cause. All of package context works with it.
package cancelable

import (
	"context"
	"sync"
	"sync/atomic"
)

// WithCause is [context.WithCancelCause]. It saves nothing unless the parent was made here,
// too, or never ends.
func WithCause(parent context.Context) (context.Context, context.CancelCauseFunc) {
	above, ours := parent.(*scope)
	if !ours && parent.Done() != nil {
		return context.WithCancelCause(parent)
	}
	s := &scope{Context: parent}
	if ours {
		s.inParent = dependent{of: above, child: s}
		s.inParent.enter()
	}
	return s, s.cancel
}

// scope is a context that ends only by cancellation.
type scope struct {
	context.Context // the parent
	inParent        dependent
	ended           atomic.Bool // written under mu

	mu       sync.Mutex // guards what follows, and the links of the dependents
	cause    error
	first    *dependent
	standard *standard // nil: nobody has needed it
}

// standard is a context of the standard library that ends with a scope.
type standard struct {
	context.Context
	cancel context.CancelCauseFunc
}

// dependent waits for the end of a scope: it is a child or a func.
type dependent struct {
	of         *scope
	child      *scope
	f          func()
	prev, next *dependent
}

// enter has d notified at the end of its scope, which may be now.
func (d *dependent) enter() {
	s := d.of
	s.mu.Lock()
	cause := s.cause
	if cause == nil {
		if d.next, s.first = s.first, d; d.next != nil {
			d.next.prev = d
		}
	}
	s.mu.Unlock()
	if cause != nil {
		d.notify(cause)
	}
}

// leave reports whether it has kept d from being notified.
func (d *dependent) leave() bool {
	s := d.of
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case s.cause != nil, d.prev == nil && s.first != d:
		return false
	case d.prev == nil:
		s.first = d.next
	default:
		d.prev.next = d.next
	}
	if d.next != nil {
		d.next.prev = d.prev
	}
	d.prev, d.next = nil, nil
	return true
}

func (d *dependent) notify(cause error) {
	if d.child != nil {
		d.child.cancel(cause)
	} else {
		go d.f()
	}
}

func (s *scope) cancel(cause error) {
	if cause == nil {
		cause = context.Canceled
	}
	s.mu.Lock()
	if s.cause == nil {
		s.cause = cause
		s.ended.Store(true)
	}
	cause, first, standard := s.cause, s.first, s.standard
	s.first = nil
	s.mu.Unlock()
	if standard != nil {
		standard.cancel(cause)
	}
	for d := first; d != nil; d = d.next { // nobody changes the links any more
		d.notify(cause)
	}
	if s.inParent.of != nil {
		s.inParent.leave()
	}
}

// OnEnd is [context.AfterFunc], for package guard.
func (s *scope) OnEnd(f func()) (stop func() bool) {
	d := &dependent{of: s, f: f}
	d.enter()
	return d.leave
}

// asStandard returns the standard context, which has ended if the scope has. Unless it is
// needed, it is nil while there is none and the scope goes on.
func (s *scope) asStandard(needed bool) *standard {
	s.mu.Lock()
	if s.standard == nil && (needed || s.cause != nil) {
		s.standard = new(standard)
		s.standard.Context, s.standard.cancel = context.WithCancelCause(context.WithoutCancel(s.Context))
	}
	cause, standard := s.cause, s.standard
	s.mu.Unlock()
	if cause != nil {
		standard.cancel(cause)
	}
	return standard
}

// Done implements [context.Context].
func (s *scope) Done() <-chan struct{} { return s.asStandard(true).Done() }

// Err implements [context.Context].
func (s *scope) Err() error {
	if !s.ended.Load() {
		return nil
	}
	return s.asStandard(true).Err()
}

// Value implements [context.Context]. It is also how package context finds the cause, and
// where to register a child.
func (s *scope) Value(key any) any {
	if standard := s.asStandard(false); standard != nil {
		return standard.Value(key)
	}
	return s.Context.Value(key)
}
