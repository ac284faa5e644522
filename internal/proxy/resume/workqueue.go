package resume

import (
	"context"
	"sync"

	"github.com/kuberelay/kuberelay/internal/run/guard"
)

// workQueue has a listener's parked watches that have something to do, each at most once.
//
// A worker runs one watch after the other, so an event for thousands needs only a
// few stacks. Any watch may block its worker, as when its client does not read.
// Therefore, while the queue is not empty, there is always a spare worker: one that
// was called and has taken nothing yet. It runs as soon as a processor is free.
type workQueue struct {
	mu          sync.Mutex // guards the rest
	first, last *Stream
	spare       bool
	watches     int // parked ones, queued or not; without any, no worker stays
	idle        int // workers that wait for call
	call        sync.Cond
}

// maxIdle is how many workers stay for the next event. A new one has to grow its
// stack first.
const maxIdle = 4

var working = guard.At("worker for watches")

// count notes that a watch was parked for the first time (1), or is over (-1).
func (w *workQueue) count(change int) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.watches += change; w.watches == 0 {
		w.idle = 0
		w.call.Broadcast()
	}
}

// add has a watch run. It does not block.
func (w *workQueue) add(s *Stream) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.first == nil {
		w.first = s
	} else {
		w.last.next = s
	}
	w.last = s
	w.keepSpare()
}

// keepSpare calls a spare worker, unless there is one. mu is held.
func (w *workQueue) keepSpare() {
	switch {
	case w.spare:
	case w.idle > 0:
		w.idle--
		w.call.Signal()
	default:
		working.GoLoop(context.Background(), w.work)
	}
	w.spare = true
}

func (w *workQueue) work() {
	for s := w.take(true); s != nil; s = w.take(false) {
		s.unpark()
	}
}

// take waits for the next watch, or returns nil if the worker is not needed. spare
// says that the worker was the spare one.
func (w *workQueue) take(spare bool) *Stream {
	w.mu.Lock()
	defer w.mu.Unlock()
	if spare {
		w.spare = false
	}
	for w.first == nil {
		if w.watches == 0 || w.idle == maxIdle {
			return nil
		}
		w.idle++
		w.call.Wait()
		w.spare = false
	}
	s := w.first
	if w.first, s.next = s.next, nil; w.first == nil {
		w.last = nil
	} else {
		w.keepSpare()
	}
	return s
}
