package h2server

import (
	"sync/atomic"
)

// event happens at most once, and can be waited for.
type event struct {
	happened atomic.Bool
	done     chan struct{}
}

func newEvent() *event { return &event{done: make(chan struct{})} }

func (e *event) happen() {
	if !e.happened.Swap(true) {
		close(e.done)
	}
}
