// Package wake lets a background goroutine wait for a timer, or for another goroutine to wake it.
package wake

import (
	"context"
	"time"
)

// Signal wakes a goroutine. Signals that arrive while the goroutine is busy count as one.
type Signal chan struct{}

// NewSignal returns a Signal that has not been sent.
func NewSignal() Signal { return make(Signal, 1) }

// Send never blocks.
func (s Signal) Send() {
	select {
	case s <- struct{}{}:
	default:
	}
}

// Sleep blocks until it receives from signal or timer, either of which may be nil, or until ctx ends.
// It returns false if ctx has ended.
func Sleep(ctx context.Context, signal <-chan struct{}, timer <-chan time.Time) bool {
	select {
	case <-signal:
	case <-timer:
	case <-ctx.Done():
	}
	return ctx.Err() == nil
}
