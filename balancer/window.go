package balancer

import (
	"sync/atomic"
	"time"
)

// window counts the events of the last few seconds, including the current second, without a lock.
// It has one bucket for each second.
type window []bucket

// bucket holds a second in its upper half and that second's count in its lower half, so that
// starting a new second and counting its first event are one atomic change.
type bucket struct{ atomic.Uint64 }

const secondShift = 32

// newWindow returns a window of d, rounded up to whole seconds.
func newWindow(d time.Duration) window {
	return make(window, max(1, (d+time.Second-1)/time.Second))
}

func (w window) add(now time.Duration) {
	second := uint64(now / time.Second)
	b := &w[second%uint64(len(w))]
	for {
		old := b.Load()
		switch {
		case old>>secondShift == second:
			b.Add(1) // if the bucket was reused meanwhile, the event counts for the later second
			return
		case old>>secondShift > second:
			return // the window has moved on
		case b.CompareAndSwap(old, second<<secondShift|1):
			return
		}
	}
}

func (w window) sum(now time.Duration) (n uint64) {
	second := uint64(now / time.Second)
	for i := range w {
		b := w[i].Load()
		if second-b>>secondShift < uint64(len(w)) { // the difference wraps around for a second in the future
			n += b & (1<<secondShift - 1)
		}
	}
	return n
}
