package hedge

import (
	"math"
	"sync/atomic"
	"time"
)

// The limits of [Auto].
const (
	shortest = 50 * time.Millisecond
	longest  = time.Second
)

const (
	// quantile of the answers come before a read is late.
	quantile = 0.95
	// enough answers have to be known for that to mean anything. Until then, a read is
	// late after initial.
	enough  = 20
	initial = 100 * time.Millisecond
	// steps are the answers' times that are told apart: the shortest, and 19 more, each a
	// sixth above the one before.
	steps = 20
	// window is half of the time for which an answer counts.
	window = 30 * time.Second
	// renewal is how often the delay is computed.
	renewal = time.Second
)

// Delay learns how long reads of one kind take, and so when one is late. The zero value
// is ready. It is safe for concurrent use; answers that come while a window ends may
// count in neither.
type Delay struct {
	now     histogram
	before  histogram
	renewed atomic.Int64 // Unix nanoseconds
	turned  atomic.Int64 // likewise: when the window began
	after   atomic.Int64 // 0: not enough answers yet
	slow    atomic.Bool
}

type histogram [steps]atomic.Uint32

// Note takes in how long a read took until its response headers came.
func (d *Delay) Note(took time.Duration) {
	d.now[step(took)].Add(1)
}

// step returns the first step that is not below took.
func step(took time.Duration) int {
	if took <= shortest {
		return 0
	}
	n := math.Ceil(math.Log(float64(took)/float64(shortest)) / growth)
	return min(int(n), steps-1)
}

// growth is the logarithm of the factor between two steps.
var growth = math.Log(float64(longest)/float64(shortest)) / (steps - 1)

// After returns how long a read may take from now on.
func (d *Delay) After(now time.Time) time.Duration {
	at := now.UnixNano()
	if renewed := d.renewed.Load(); at-renewed >= int64(renewal) && d.renewed.CompareAndSwap(renewed, at) {
		d.renew(at)
	}
	if after := d.after.Load(); after > 0 {
		return time.Duration(after)
	}
	return initial
}

// Slow reports whether, as of the last [Delay.After], so many answers take about a second or
// more that the whole cluster must be slow. A second server would not be quicker.
func (d *Delay) Slow() bool { return d.slow.Load() }

// renew is called by one goroutine at a time.
func (d *Delay) renew(at int64) {
	var counts [steps]uint64
	var all uint64
	for i := range counts {
		counts[i] = uint64(d.now[i].Load()) + uint64(d.before[i].Load())
		all += counts[i]
	}
	if at-d.turned.Load() >= int64(window) {
		d.turned.Store(at)
		for i := range d.now {
			d.before[i].Store(d.now[i].Swap(0))
		}
	}
	if all < enough {
		d.after.Store(0)
		d.slow.Store(false)
		return
	}
	below := uint64(0)
	for i, n := range counts {
		if below += n; float64(below) >= quantile*float64(all) {
			d.after.Store(int64(float64(shortest) * math.Exp(float64(i)*growth)))
			d.slow.Store(i == steps-1)
			return
		}
	}
}
