package proxy

import (
	"context"
	"sync"

	"github.com/kuberelay/kuberelay/internal/guard"
)

// woken is the queue of a listener's parked watches that have something to do. Each
// is in it at most once.
//
// A worker runs one watch after the other, so an event for thousands needs only a
// few stacks. Any watch may block its worker, as when its client does not read.
// Therefore, while the queue is not empty, there is always a spare worker: one that
// was started and has taken nothing yet. It runs as soon as a processor is free.
type woken struct {
	mu          sync.Mutex
	first, last *parked // guarded by mu
	spare       bool    // guarded by mu
}

var working = guard.At("worker for watches")

// add has a watch run. It does not block.
func (w *woken) add(p *parked) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.first == nil {
		w.first = p
	} else {
		w.last.next = p
	}
	w.last = p
	w.keepSpare()
}

// keepSpare starts a spare worker, unless there is one. mu is held.
func (w *woken) keepSpare() {
	if !w.spare {
		w.spare = true
		working.GoLoop(context.Background(), w.work)
	}
}

// work runs watches until the queue is empty.
func (w *woken) work() {
	for p := w.take(true); p != nil; p = w.take(false) {
		p.run()
	}
}

// take returns the next watch, or nil. spare says that the caller was the spare worker.
func (w *woken) take(spare bool) *parked {
	w.mu.Lock()
	defer w.mu.Unlock()
	if spare {
		w.spare = false
	}
	p := w.first
	if p == nil {
		return nil
	}
	if w.first, p.next = p.next, nil; w.first == nil {
		w.last = nil
	} else {
		w.keepSpare()
	}
	return p
}
