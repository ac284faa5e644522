// Package cancelable is [context.WithCancelCause] for the data path.
//
// A standard context makes a channel and a map as soon as anything depends on it, which takes 4 % of a short
// request's CPU time and 1 KiB of each watch's memory. This package's contexts use a linked list instead, and
// create a standard context only when Done or the cause is needed. All of package context works with it.
package cancelable

import (
	"context"
	"sync"
	"sync/atomic"
)

// WithCause is [context.WithCancelCause]. It saves nothing unless the parent also comes from this package, or
// is never cancelled.
func WithCause(parent context.Context) (context.Context, context.CancelCauseFunc) {
	parentScope, ours := parent.(*scope)
	if !ours && parent.Done() != nil {
		return context.WithCancelCause(parent)
	}
	s := &scope{Context: parent}
	if ours {
		s.inParent = dependent{of: parentScope, child: s}
		s.inParent.register()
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
	standard *standard // nil until it is needed
}

// standard is a context of the standard library that ends with a scope.
type standard struct {
	context.Context
	cancel context.CancelCauseFunc
}

// dependent is a child context or a callback that waits for a scope to be cancelled.
type dependent struct {
	of         *scope
	child      *scope
	f          func()
	prev, next *dependent
}

// register registers d to be notified when its scope ends, or notifies d now if the scope has ended.
func (d *dependent) register() {
	s := d.of
	s.mu.Lock()
	cause := s.cause
	if cause == nil {
		d.next = s.first
		s.first = d
		if d.next != nil {
			d.next.prev = d
		}
	}
	s.mu.Unlock()
	if cause != nil {
		d.notify(cause)
	}
}

// unregister removes d from its scope, and reports whether that prevented the notification.
func (d *dependent) unregister() bool {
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
	d.prev = nil
	d.next = nil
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
	cause = s.cause
	first := s.first
	standard := s.standard
	s.first = nil
	s.mu.Unlock()
	if standard != nil {
		standard.cancel(cause)
	}
	for d := first; d != nil; d = d.next { // nobody changes the links any more
		d.notify(cause)
	}
	if s.inParent.of != nil {
		s.inParent.unregister()
	}
}

// OnEnd is [context.AfterFunc], for package guard.
func (s *scope) OnEnd(f func()) (stop func() bool) {
	d := &dependent{of: s, f: f}
	d.register()
	return d.unregister
}

// asStandard returns a standard context that ends with the scope. It creates that context lazily: only if
// needed is true or the scope has ended. Until then it returns nil.
func (s *scope) asStandard(needed bool) *standard {
	s.mu.Lock()
	if s.standard == nil && (needed || s.cause != nil) {
		s.standard = new(standard)
		s.standard.Context, s.standard.cancel = context.WithCancelCause(context.WithoutCancel(s.Context))
	}
	cause := s.cause
	standard := s.standard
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
