// Package atomicvalue has a typed [atomic.Value].
package atomicvalue

import "sync/atomic"

// Value initially holds T's zero value. Stored values must not be modified.
type Value[T any] struct{ p atomic.Pointer[T] }

// Store replaces the value.
func (p *Value[T]) Store(v T) { p.p.Store(&v) }

// Load returns the value.
func (p *Value[T]) Load() (v T) {
	if stored := p.p.Load(); stored != nil {
		return *stored
	}
	return v
}

// Swap replaces the value, and returns the previous one.
func (p *Value[T]) Swap(v T) (old T) {
	if stored := p.p.Swap(&v); stored != nil {
		return *stored
	}
	return old
}
