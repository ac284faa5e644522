package hedge

import (
	"math"
	"sync/atomic"
	"time"
)

// The limits of [Auto].
const (
	minDelay = 50 * time.Millisecond
	maxDelay = time.Second
)

const (
	// quantile is the share of responses that arrive before a read counts as late.
	quantile = 0.95
	// minSamples is how many responses must be known for the quantile to be meaningful. Until then, the delay
	// is initialDelay.
	minSamples   = 20
	initialDelay = 100 * time.Millisecond
	// buckets is the number of buckets in the histogram. The first ends at minDelay, and each further one ends
	// about a sixth later than the one before.
	buckets = 20
	// window is how often the histogram is rotated. A response counts for up to two windows.
	window = 30 * time.Second
	// renewInterval is how often the delay is computed.
	renewInterval = time.Second
)

// Delay learns how long reads of one kind take, and from that when a read is late. The zero value
// is ready to use. Delay is safe for concurrent use, but a response that arrives during a rotation
// may not be counted.
type Delay struct {
	current     histogram
	before      histogram
	renewed     atomic.Int64 // when the delay was last computed, in Unix nanoseconds
	windowStart atomic.Int64 // when the current window began, in Unix nanoseconds
	after       atomic.Int64 // the delay; 0 while too few responses are known
	slow        atomic.Bool
}

type histogram [buckets]atomic.Uint32

// Note records how long a read took until its response headers arrived.
func (d *Delay) Note(took time.Duration) {
	d.current[bucketOf(took)].Add(1)
}

// bucketOf returns the index of the first bucket whose upper bound is at least took.
func bucketOf(took time.Duration) int {
	if took <= minDelay {
		return 0
	}
	n := math.Ceil(math.Log(float64(took)/float64(minDelay)) / growth)
	return min(int(n), buckets-1)
}

// growth is the logarithm of the factor between two buckets.
var growth = math.Log(float64(maxDelay)/float64(minDelay)) / (buckets - 1)

// After returns how long a read that is sent now may take before it is late.
func (d *Delay) After(now time.Time) time.Duration {
	at := now.UnixNano()
	if renewed := d.renewed.Load(); at-renewed >= int64(renewInterval) && d.renewed.CompareAndSwap(renewed, at) {
		d.renew(at)
	}
	if after := d.after.Load(); after > 0 {
		return time.Duration(after)
	}
	return initialDelay
}

// Known reports whether [Delay.After] follows from enough responses, and is not just the default.
func (d *Delay) Known(now time.Time) bool {
	d.After(now)
	return d.after.Load() > 0
}

// Slow reports whether, as of the last [Delay.After], so many responses take about a second or more that the
// whole cluster must be slow. A second server would not be quicker.
func (d *Delay) Slow() bool { return d.slow.Load() }

// rotate rotates the histogram for each window that has ended, including those without a read.
func (d *Delay) rotate(at int64) {
	d.windowStart.CompareAndSwap(0, at)
	ended := (at - d.windowStart.Load()) / int64(window)
	d.windowStart.Add(ended * int64(window))
	for range min(ended, 2) {
		for i := range d.current {
			d.before[i].Store(d.current[i].Swap(0))
		}
	}
}

// renew recomputes the delay. Only one goroutine at a time calls it.
func (d *Delay) renew(at int64) {
	d.rotate(at)
	var counts [buckets]uint64
	var all uint64
	for i := range counts {
		counts[i] = uint64(d.current[i].Load()) + uint64(d.before[i].Load())
		all += counts[i]
	}
	if all < minSamples {
		d.after.Store(0)
		d.slow.Store(false)
		return
	}
	below := uint64(0)
	for i, n := range counts {
		if below += n; float64(below) >= quantile*float64(all) {
			d.after.Store(int64(float64(minDelay) * math.Exp(float64(i)*growth)))
			d.slow.Store(i == buckets-1)
			return
		}
	}
}
