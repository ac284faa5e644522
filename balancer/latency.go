package balancer

import (
	"maps"
	"slices"
	"time"
)

// The sticky policy prefers a member that is clearly faster, if the pool's owner measures latencies.
// docs/adr/0049-faster-hosts.md has the reasons for these values.
const (
	// A member is faster than another if its worst sample, times fasterRatio, plus fasterMargin, is below
	// the other's best. Both must have latencySamples.
	latencySamples = 10
	fasterRatio    = 1.5
	fasterMargin   = 25 * time.Millisecond

	// maxSampleAge is how old a member's latest sample may be when a client moves to it. Without health
	// checks, as in idle mode, the member may have failed or been drained since.
	maxSampleAge = 10 * time.Second
	// fasterMoveInterval is the least time between two moves of a client to a faster member.
	fasterMoveInterval = 10 * time.Minute
)

// latencies holds a member's latest samples. It is immutable, and nil if there are none.
type latencies struct {
	samples             []time.Duration // the oldest first
	best, median, worst time.Duration
	observed            time.Duration // when the latest sample was added, by the pool's clock
}

// with returns the latencies after one more sample.
func (l *latencies) with(sample, now time.Duration) *latencies {
	var samples []time.Duration
	if l != nil {
		samples = slices.Clone(l.samples)
	}
	samples = append(samples, sample)
	if len(samples) > latencySamples {
		samples = samples[1:]
	}
	sorted := slices.Sorted(slices.Values(samples))
	return &latencies{
		samples: samples, best: sorted[0], median: sorted[len(sorted)/2], worst: sorted[len(sorted)-1], observed: now,
	}
}

// complete reports whether there are enough samples for a comparison.
func (l *latencies) complete() bool { return l != nil && len(l.samples) == latencySamples }

func (l *latencies) fasterThan(other *latencies) bool {
	if !l.complete() || !other.complete() {
		return false
	}
	return float64(l.worst)*fasterRatio+float64(fasterMargin) < float64(other.best)
}

// medianLatency returns zero if the member's latency is unknown.
func (m *member) medianLatency() time.Duration {
	if l := m.latencies.Load(); l != nil {
		return l.median
	}
	return 0
}

// ObserveLatency records how long a round trip through a member has taken, as measured by a health check.
// Zero or less means that the latency is unknown, and discards the earlier samples. A member with fewer than
// ten samples is neither faster nor slower than any other.
func (p *Pool[T]) ObserveLatency(id string, latency time.Duration) {
	p.mu.Lock()
	defer p.mu.Unlock()
	e := find(p.current.Load().entries, id)
	if e == nil {
		return
	}
	if latency <= 0 {
		e.latencies.Store(nil)
		return
	}
	e.latencies.Store(e.latencies.Load().with(latency, p.clock.now()))
}

// slower reports whether one of the candidates is faster than e. An avoided one does not count, because a
// member that fails requests may well respond quickly.
func (e *entry[T]) slower(c []*entry[T], now time.Duration) bool {
	own := e.latencies.Load()
	return own.complete() && slices.ContainsFunc(c, func(other *entry[T]) bool {
		return other.latencies.Load().fasterThan(own) && !other.avoided(now)
	})
}

// fastest returns the candidates that are not slower than another. It may use buf for the result.
func fastest[T any](buf, c []*entry[T], now time.Duration) []*entry[T] {
	if !slices.ContainsFunc(c, func(e *entry[T]) bool { return e.slower(c, now) }) {
		return c
	}
	for _, e := range c {
		if !e.slower(c, now) {
			buf = append(buf, e)
		}
	}
	if len(buf) == 0 { // samples have arrived between the comparisons
		return c
	}
	return buf
}

// moveIfSlower binds a client of from to a faster candidate, if it may move and there is one. It returns the
// client's member. The caller holds b's lock.
func moveIfSlower[T any](b *bindings, c []*entry[T], from *entry[T], identity uint64, now time.Duration) *entry[T] {
	if !from.slower(c, now) {
		return from
	}
	bound := b.get(identity)
	if b.mustStay(identity, bound) || b.now < bound.nextFasterMove {
		return from
	}
	var fastestBuf, targetBuf [8]*entry[T]
	targets := targetBuf[:0]
	for _, e := range fastest(fastestBuf[:0], c, now) {
		l := e.latencies.Load()
		if l.fasterThan(from.latencies.Load()) && now-l.observed <= maxSampleAge && !e.avoided(now) {
			targets = append(targets, e)
		}
	}
	if len(targets) == 0 {
		return from
	}
	// The client waits for its own choice. Otherwise the first member to accept moves would get all clients.
	to := chooseByHash(targets, identity)
	if !to.acceptsMoves(now) {
		return from
	}
	moved := b.staying(bound, stayAfterMove)
	moved.member = to.tag
	moved.nextFasterMove = b.now + 1 + seconds(fasterMoveInterval)
	b.put(identity, bound, moved)
	return to
}

// MoveToFaster moves the sticky clients that a read would now move to a faster member. Call it before the
// health checks pause, because a later read would find the latencies too old. It visits every binding
// under a lock, so it suits only a pool with few clients.
func (p *Pool[T]) MoveToFaster() {
	if p.config.Load().Policy != PolicySticky {
		return
	}
	for _, m := range p.moveAllIfSlower() {
		p.reportFaster(m.from, m.to)
	}
}

// moveAllIfSlower also moves the bindings of kuberelay's own requests, but returns only the moves of clients.
func (p *Pool[T]) moveAllIfSlower() (moves []move[T]) {
	now := p.clock.now()
	c := p.current.Load().best(nil, &Request{})
	b := &p.bindings
	b.lock(now)
	defer b.mu.Unlock()
	identities := slices.Collect(maps.Keys(b.recent))
	identities = slices.AppendSeq(identities, maps.Keys(b.older))
	for _, identity := range identities {
		bound := b.get(identity)
		from := findByTag(c, bound.member)
		if from == nil {
			continue
		}
		to := moveIfSlower(b, c, from, identity, now)
		if to != from && !b.idle(bound.lastRequest) {
			moves = append(moves, move[T]{from: from, to: to, faster: true})
		}
	}
	return moves
}

func (p *Pool[T]) reportFaster(from, to *entry[T]) {
	if p.options.OnFaster != nil {
		p.options.OnFaster(from.id, to.id, from.medianLatency(), to.medianLatency())
	}
}
