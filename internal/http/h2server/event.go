package h2server

import (
	"sync/atomic"
)

// event fires at most once, and can be waited for.
type event struct {
	fired atomic.Bool
	done  chan struct{}
}

func newEvent() *event { return &event{done: make(chan struct{})} }

func (e *event) fire() {
	if !e.fired.Swap(true) {
		close(e.done)
	}
}
