package admin

import (
	"math"
	"math/bits"
	"sync"
	"time"
)

// LatencyInterval is the time that each value of [UpstreamMetrics.Latency]
// covers.
const LatencyInterval = 5 * time.Second

const (
	// latencyPoints is the number of intervals kept, five minutes in total.
	latencyPoints = 60

	// Each power of two of microseconds is split into latencySub buckets, so a reported value is at
	// most 25% too high. The last bucket holds 59 s and more: the API server's own limit for short
	// requests is 60 s.
	latencySub     = 4
	latencyBuckets = 24 * latencySub
)

// latency is the recent history of an upstream's time to first byte. Every
// request uses it: observe takes a lock that is hardly ever contended, and
// allocates nothing.
type latency struct {
	mu      sync.Mutex
	counts  [latencyBuckets]uint32 // guarded by mu; of the current interval
	total   uint32                 // guarded by mu; the sum of counts
	current int64                  // guarded by mu; the current interval's number, 0 before the first
	ring    [latencyPoints]float32 // guarded by mu; milliseconds, at interval number % latencyPoints
}

func (l *latency) observe(now time.Time, took time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.advance(now)
	l.counts[latencyBucket(took)]++
	l.total++
}

// advance closes the current interval if it is over. l.mu is held.
func (l *latency) advance(now time.Time) {
	number := now.UnixNano() / int64(LatencyInterval)
	switch {
	case number == l.current || number == l.current-1: // the current interval, or a late report for the previous one
		return
	case number < l.current || number-l.current > latencyPoints:
		// The clock was set back, or there were no requests for a long time.
		l.ring = [latencyPoints]float32{}
	default:
		l.ring[l.current%latencyPoints] = l.quantile()
		for n := l.current + 1; n < number; n++ {
			l.ring[n%latencyPoints] = 0
		}
	}
	l.counts = [latencyBuckets]uint32{}
	l.total = 0
	l.current = number
	l.ring[number%latencyPoints] = 0
}

// quantile is the 90th percentile of the time to first byte in milliseconds; 0 if there were no
// responses.
func (l *latency) quantile() float32 {
	rest := l.total / 10 // this many may be slower
	for i := latencyBuckets - 1; i >= 0 && l.total > 0; i-- {
		if l.counts[i] > rest {
			return float32(latencyBound(i)) / 1000
		}
		rest -= l.counts[i]
	}
	return 0
}

// latencyBucket is determined by the highest bit of the microseconds and the
// two bits below it.
func latencyBucket(took time.Duration) int {
	us := uint64(max(took.Microseconds(), latencySub)) // smaller values have fewer than two lower bits
	high := bits.Len64(us) - 1
	return min((high-2)*latencySub+int(us>>(high-2))-latencySub, latencyBuckets-1)
}

// latencyBound is the upper bound of a bucket, in microseconds.
func latencyBound(i int) uint64 {
	return uint64(latencySub+i%latencySub+1) << (i / latencySub)
}

// Latency returns the upstream's time to first byte over the last five minutes: for each 5 s the 90th
// percentile in milliseconds, or 0 if there were no responses. The oldest comes first, the current
// interval is not included, and leading zeros are left out.
func (u *UpstreamMetrics) Latency() []float64 {
	if u == nil {
		return nil
	}
	l := &u.latency
	l.mu.Lock()
	defer l.mu.Unlock()
	l.advance(time.Now())
	var points []float64
	for n := l.current - latencyPoints + 1; n < l.current; n++ {
		if ms := float64(l.ring[(n+latencyPoints)%latencyPoints]); ms > 0 || len(points) > 0 {
			points = append(points, math.Ceil(ms*10)/10)
		}
	}
	return points
}
