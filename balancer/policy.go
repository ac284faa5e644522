package balancer

import (
	"slices"
	"strings"
	"time"
)

func find[T any](c []*entry[T], id string) *entry[T] {
	for _, e := range c {
		if e.id == id {
			return e
		}
	}
	return nil
}

// lessLoaded draws two candidates, and returns the one with the lower load relative to its weight (the
// power of two choices). Both draws follow the weights, which therefore also apply without any load.
func (p *Pool[T]) lessLoaded(c []*entry[T], streams bool, now time.Duration) *entry[T] {
	if len(c) == 1 {
		return c[0]
	}
	first := p.draw(c, false, now)
	second := c[p.randomIndex(len(c)-1)]
	if second == first {
		second = c[len(c)-1]
	}
	if second.load(streams, now) < first.load(streams, now) && p.accepts(second, now) {
		return second
	}
	return first
}

// load returns the entry's streams or short requests, relative to its weight.
func (e *entry[T]) load(streams bool, now time.Duration) float64 {
	return float64(e.count(streams).Load()) / e.weight(now)
}

// accepts returns true with a probability equal to the entry's weight.
func (p *Pool[T]) accepts(e *entry[T], now time.Duration) bool {
	w := e.weight(now)
	return w == 1 || p.options.Random() < w
}

// draw chooses a candidate at random or by round robin. A candidate in slow start is accepted with a
// probability equal to its weight; otherwise another is drawn.
func (p *Pool[T]) draw(c []*entry[T], roundRobin bool, now time.Duration) *entry[T] {
	var e *entry[T]
	for range 4 * len(c) { // the loop is bounded, because all candidates may be in slow start
		if roundRobin {
			e = c[(p.nextIndex.Add(1)-1)%uint64(len(c))]
		} else {
			e = c[p.randomIndex(len(c))]
		}
		if p.accepts(e, now) {
			break
		}
	}
	return e
}

// rotated returns a copy of c that is rotated by a random offset. The offset is constant for one pool and
// one list of candidates. Without it, round robin would begin at the same server in every process.
func (p *Pool[T]) rotated(c []*entry[T]) []*entry[T] {
	var ids strings.Builder
	for _, e := range c {
		ids.WriteString(e.id)
	}
	first := p.bindings.hash(ids.String()) % uint64(len(c))
	return slices.Concat(c[first:], c[:first])
}
