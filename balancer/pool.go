package balancer

import (
	"context"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// Options holds a pool's callbacks. All fields are optional.
type Options struct {
	// OnBreaker is called for every change of a member's breaker, one call at a time and in order,
	// from the goroutine of [Pool.Run]. So it may block and take any lock, and the pool's methods
	// may be called with any lock held. OnBreaker may be nil.
	OnBreaker func(id string, from, to BreakerState)
	// OnRebalance is called by [Pool.Pick] when the sticky policy has moved a client to even out the
	// load. It must not block. May be nil.
	OnRebalance func(key, from, to string)
	// OnFaster is called by [Pool.Pick] and [Pool.MoveToFaster] when the sticky policy has moved a client
	// to a faster member. It gets both members' median latencies, and must not block. May be nil.
	OnFaster func(from, to string, fromLatency, toLatency time.Duration)
	// StillWaiting is called four times a second by each [Pool.Wait] that is
	// still waiting. It must not block. May be nil.
	StillWaiting func()
	// Random returns numbers in [0,1). The pool uses them to choose between equal members and to
	// add jitter to timers. The default is [rand.Float64].
	Random func() float64
}

// maxWaiters bounds how many requests [Pool.Wait] holds.
const maxWaiters = 1000

// Pool balances requests across one cluster's upstreams. T is the type of the value that the caller
// attaches to each upstream. All methods are safe for concurrent use.
type Pool[T any] struct {
	config  atomic.Pointer[Config]
	options Options
	clock   clock
	current atomic.Pointer[snapshot[T]]

	bindings  bindings
	budget    budget
	nextIndex atomic.Uint64 // the counter for round robin
	changes   changeQueue

	mu      sync.Mutex // serialises changes of the snapshot
	version Version    // see [Pool.Version]; guarded by mu
	// counts has those of the members, and of removed members that had open requests at the last Set. It is
	// keyed by ID, and guarded by mu.
	counts map[string]*counts

	waiters atomic.Int64 // calls of Wait in progress
}

// snapshot is an immutable view of the pool's members, which requests read without a lock.
type snapshot[T any] struct {
	entries  []*entry[T]
	groups   []group[T] // sorted with the best group first
	version  Version
	eligible int
	replaced chan struct{} // closed when the next snapshot is published
}

// NewPool returns a pool without members. The configuration must be valid. OnBreaker is called only
// while [Pool.Run] runs. To end a pool, call Set(nil).
func NewPool[T any](c Config, o Options) *Pool[T] {
	if o.Random == nil {
		o.Random = rand.Float64
	}
	p := &Pool[T]{
		options:  o,
		clock:    clock{start: time.Now()},
		budget:   newBudget(c.Retry.Budget),
		changes:  changeQueue{signal: make(chan struct{}, 1)},
		bindings: newBindings(),
		counts:   make(map[string]*counts),
	}
	p.config.Store(&c)
	p.current.Store(&snapshot[T]{replaced: make(chan struct{})})
	return p
}

// Spread returns a random duration in [0,d).
func (p *Pool[T]) Spread(d time.Duration) time.Duration {
	return time.Duration(p.options.Random() * float64(d))
}

// randomIndex returns a random index below n.
func (p *Pool[T]) randomIndex(n int) int { return int(p.options.Random() * float64(n)) }

// Config returns the current configuration.
func (p *Pool[T]) Config() Config { return *p.config.Load() }

// Configure replaces the configuration, which must be valid. Open breakers and slow starts keep their
// original durations. A breaker resets its counts only if its window changes.
func (p *Pool[T]) Configure(c Config) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.config.Store(&c)
	p.budget.setShare(c.Retry.Budget)
	for _, e := range p.current.Load().entries {
		e.breaker.configure(c.Breaker)
	}
}

// Set replaces the pool's members. If two members have the same ID, the first one is used. A member
// whose ID was already in the pool keeps its counts, breaker, bindings, version, slow start and
// drain, and changes its class as with SetClass. A member that returns gets back the counts of its
// open requests.
func (p *Pool[T]) Set(members []Member[T]) {
	for _, m := range p.set(members) {
		m.breaker.reset()
	}
}

// set implements Set, and returns the members that have recovered.
func (p *Pool[T]) set(members []Member[T]) (recovered []*member) {
	p.mu.Lock()
	defer p.mu.Unlock()
	before := p.current.Load().entries
	entries := make([]*entry[T], 0, len(members))
	classes := make([]Class, 0, len(members))
	for _, m := range members {
		if find(entries, m.ID) != nil {
			continue
		}
		e := &entry[T]{class: m.Class}
		if old := find(before, m.ID); old != nil {
			*e = *old
		} else {
			e.member = p.newMember(m.ID, p.countsOf(m.ID))
			e.tag = p.bindings.tag(m.ID)
		}
		e.value = m.Value
		e.preferred = m.Preferred
		entries = append(entries, e)
		classes = append(classes, m.Class)
	}
	for i, e := range entries {
		if e.setClass(classes[i], otherReady(entries, e), p.clock.now(), p.config.Load().SlowStart) {
			recovered = append(recovered, e.member)
		}
	}
	if !slices.ContainsFunc(entries, func(e *entry[T]) bool { return e.version != Version{} }) {
		p.version = Version{} // the new members may belong to another cluster
	}
	maps.DeleteFunc(p.counts, func(id string, c *counts) bool { return c.idle() && find(entries, id) == nil })
	p.publish(entries)
	return recovered
}

// countsOf returns the counts for a member that joins the pool. The caller holds mu.
func (p *Pool[T]) countsOf(id string) *counts {
	if p.counts[id] == nil {
		p.counts[id] = new(counts)
	}
	return p.counts[id]
}

func (p *Pool[T]) newMember(id string, c *counts) *member {
	m := &member{id: id, counts: c}
	m.readySince.Store(notReady)
	m.breaker = newBreaker(p.config.Load().Breaker, p.clock, p.options.Random, func(from, to BreakerState) {
		if p.rerank(m) && p.options.OnBreaker != nil {
			p.changes.add(breakerChange{m, from, to})
		}
	})
	return m
}

// rerank publishes a new ranking after m's breaker has changed state. It returns false if m has been
// removed from the pool.
func (p *Pool[T]) rerank(m *member) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.contains(m) {
		return false
	}
	p.publish(p.current.Load().entries)
	return true
}

// contains reports whether m is still in the pool. A new member with the same ID does not count.
func (p *Pool[T]) contains(m *member) bool {
	return slices.ContainsFunc(p.current.Load().entries, func(e *entry[T]) bool { return e.member == m })
}

// SetClass moves a member to a class. Slow start begins with a change from
// Down to Ready, if another member is Ready to carry the load meanwhile. A
// member that was Down or Misconfigured comes back with a closed breaker.
func (p *Pool[T]) SetClass(id string, class Class) {
	var recovered *member
	p.updateEntry(id, func(e *entry[T], all []*entry[T]) {
		if e.setClass(class, otherReady(all, e), p.clock.now(), p.config.Load().SlowStart) {
			recovered = e.member
		}
	})
	if recovered != nil {
		recovered.breaker.reset()
	}
}

// otherReady reports whether any member other than e is in the best tier.
func otherReady[T any](entries []*entry[T], e *entry[T]) bool {
	return slices.ContainsFunc(entries, func(other *entry[T]) bool {
		rank, ok := other.tier()
		return ok && rank == tierReady && other.member != e.member
	})
}

// Drain starts or ends the drain of a member. A drained member gets no new requests as long as
// there is another member. Requests in flight continue.
func (p *Pool[T]) Drain(id string, on bool) {
	p.updateEntry(id, func(e *entry[T], _ []*entry[T]) { e.draining = on })
}

// updateEntry publishes a snapshot with an edited copy of one entry.
func (p *Pool[T]) updateEntry(id string, edit func(e *entry[T], all []*entry[T])) {
	p.mu.Lock()
	defer p.mu.Unlock()
	old := p.current.Load().entries
	entries := slices.Clone(old)
	for i, e := range old {
		if e.id == id {
			edited := *e
			edit(&edited, old)
			entries[i] = &edited
		}
	}
	p.publish(entries)
}

// publish ranks the entries and wakes waiting requests. The caller holds the
// lock.
func (p *Pool[T]) publish(entries []*entry[T]) {
	s := &snapshot[T]{
		entries: entries, groups: groupsOf(entries, p.version), version: p.version,
		replaced: make(chan struct{}),
	}
	for _, g := range s.groups {
		s.eligible += len(g.entries)
	}
	for _, e := range entries {
		if rank, ok := e.tier(); ok && rank == tierReady {
			e.readySince.CompareAndSwap(notReady, int64(p.clock.now()))
		} else {
			e.readySince.Store(notReady)
		}
	}
	close(p.current.Swap(s).replaced)
}

// HalfOpenResult closes or reopens a half-open breaker after a trial, such as a health probe. It has no
// effect in the other states. The failed trials of a Down or Misconfigured member have no effect either,
// because the breaker's open time must not grow while the member is down.
func (p *Pool[T]) HalfOpenResult(id string, ok bool) {
	if e := find(p.current.Load().entries, id); e != nil && (ok || e.class < Down) {
		e.breaker.probe(ok)
	}
}

// OpenBreaker opens the breaker of a member that the caller has found to be broken, with the usual backoff.
func (p *Pool[T]) OpenBreaker(id, cause string) {
	if e := find(p.current.Load().entries, id); e != nil {
		e.breaker.trip(cause)
	}
}

// CloseBreaker closes the breaker of a member that the caller has found to work, even if it is not half-open yet.
func (p *Pool[T]) CloseBreaker(id string) {
	if e := find(p.current.Load().entries, id); e != nil {
		e.breaker.reset()
	}
}

// BreakerCause returns why a member's breaker last opened, or "" if it never has.
func (p *Pool[T]) BreakerCause(id string) string {
	if e := find(p.current.Load().entries, id); e != nil {
		return e.breaker.lastCause()
	}
	return ""
}

// Eligible is the number of members that requests may be sent to: those that
// are neither Down nor Misconfigured.
func (p *Pool[T]) Eligible() int { return p.current.Load().eligible }

// Breaker returns the state of a member's breaker; ok is false if there is no
// such member.
func (p *Pool[T]) Breaker(id string) (s BreakerState, ok bool) {
	e := find(p.current.Load().entries, id)
	if e == nil {
		return BreakerClosed, false
	}
	return e.breaker.state(), true
}

// Status describes every member, in the order of Set.
func (p *Pool[T]) Status() []MemberStatus {
	now := p.clock.now()
	entries := p.current.Load().entries
	status := make([]MemberStatus, 0, len(entries))
	p.bindings.lock(now)
	defer p.bindings.mu.Unlock()
	for _, e := range entries {
		s := MemberStatus{
			ID: e.id, Draining: e.draining, Breaker: e.breaker.state(),
			InFlight: e.inFlight.Load(), Streams: e.streams.Load(),
			Weight: e.weight(now), Latency: e.medianLatency(),
		}
		if p.config.Load().Policy == PolicySticky {
			s.Clients, _ = p.bindings.clientsOf(e.tag)
		}
		status = append(status, s)
	}
	return status
}

// stillWaitingInterval is the time between two calls of Options.StillWaiting.
const stillWaitingInterval = 250 * time.Millisecond

// Wait returns true as soon as a member is eligible, and false if ctx ends
// first or if 1000 requests are already waiting.
func (p *Pool[T]) Wait(ctx context.Context) bool {
	if p.Eligible() > 0 {
		return ctx.Err() == nil
	}
	defer p.waiters.Add(-1)
	if p.waiters.Add(1) > maxWaiters {
		return false
	}
	tick := time.NewTicker(stillWaitingInterval)
	defer tick.Stop()
	for {
		s := p.current.Load()
		if s.eligible > 0 {
			return ctx.Err() == nil
		}
		select {
		case <-s.replaced:
		case <-tick.C:
			if p.options.StillWaiting != nil {
				p.options.StillWaiting()
			}
		case <-ctx.Done():
			return false
		}
	}
}
