package resume

import (
	"context"
	"sync"

	"github.com/kuberelay/kuberelay/internal/run/guard"
)

// workQueue holds a listener's parked watches that have work to do, each at most once.
//
// A worker runs one watch after another, so an event for thousands of watches needs only a few
// goroutine stacks. But any watch may block its worker, for example if its client does not read. So
// while the queue is not empty, there is always a spare worker: one that was woken or started and
// has not taken a watch yet. The spare worker runs as soon as a processor is free.
type workQueue struct {
	mu          sync.Mutex // guards the fields below
	first, last *Stream
	spare       bool
	watches     int // how many watches use the queue; at 0, all workers exit
	idle        int // how many workers are waiting on call
	call        sync.Cond
}

// maxIdle is how many idle workers are kept for the next event. They are cheaper than new workers,
// which first have to grow their stacks.
const maxIdle = 4

var workerGuard = guard.At("worker for watches")

// count records that a watch was parked for the first time (1), or has ended (-1).
func (w *workQueue) count(change int) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.watches += change; w.watches == 0 {
		w.idle = 0
		w.call.Broadcast()
	}
}

// add queues a watch for a worker. It does not block.
func (w *workQueue) add(s *Stream) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.first == nil {
		w.first = s
	} else {
		w.last.parking.next = s
	}
	w.last = s
	w.keepSpare()
}

// keepSpare wakes or starts a spare worker, unless there is one already. The caller holds mu.
func (w *workQueue) keepSpare() {
	if w.spare {
		return
	}
	if w.idle > 0 {
		w.idle--
		w.call.Signal()
	} else {
		workerGuard.GoLoop(context.Background(), w.work)
	}
	w.spare = true
}

func (w *workQueue) work() {
	for s := w.take(true); s != nil; s = w.take(false) {
		s.unpark()
	}
}

// take waits for the next watch, or returns nil if the worker is no longer needed. spare is true if
// the caller was the spare worker.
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
	w.first = s.parking.next
	s.parking.next = nil
	if w.first == nil {
		w.last = nil
	} else {
		w.keepSpare()
	}
	return s
}
