package balancer

import (
	"slices"
	"time"
)

// Attempt is one request's use of one upstream. Report and Done are each
// called exactly once, in either order.
type Attempt[T any] struct {
	entry  *entry[T]
	began  generation // the breaker's generation when the attempt began
	stream bool

	// For a write under the sticky policy, which keeps its client where it is until Done.
	pool   *Pool[T]
	writer uint64
}

// ID is the upstream's ID.
func (a Attempt[T]) ID() string { return a.entry.id }

// Value is the upstream's value, from [Pool.Set].
func (a Attempt[T]) Value() T { return a.entry.value }

// Report reports the attempt's outcome to the circuit breaker: for a stream at
// its response headers, for a short request at its end. The breaker ignores the
// outcome if the breaker's state has changed since Pick.
func (a Attempt[T]) Report(o Outcome) { a.entry.breaker.report(a.began, o) }

// Done ends the attempt: it is no longer in flight.
func (a Attempt[T]) Done() {
	a.entry.count(a.stream).Add(-1)
	if a.pool != nil {
		a.pool.bindings.countWrites(a.writer, -1, a.pool.clock.now())
	}
}

// Pick chooses one of the best upstreams that the request has not been sent to yet, and counts the
// request as in flight there. It returns false if there is no such upstream.
func (p *Pool[T]) Pick(r Request) (Attempt[T], bool) {
	now := p.clock.now()
	if len(r.Tried) == 0 && !r.Held {
		p.budget.count(now, r.Claim)
	}
	s := p.current.Load()
	var buf [8]*entry[T]
	candidates := s.candidates(buf[:0], &r, now)
	if len(candidates) == 0 {
		return Attempt[T]{}, false
	}
	e := p.choose(candidates, &r, now)
	if e.version != s.version && e.version.compare(s.version) > 0 {
		p.RaiseVersion(e.version)
	}
	return p.begin(e, &r, now), true
}

// begin starts an attempt at e. Under the sticky policy, it also counts a write as its client's.
func (p *Pool[T]) begin(e *entry[T], r *Request, now time.Duration) Attempt[T] {
	a := e.attempt(r.Kind)
	if r.Kind == Write && p.config.Load().Policy == PolicySticky {
		a.pool = p
		a.writer = p.bindings.hash(r.Key)
		p.bindings.countWrites(a.writer, 1, now)
	}
	return a
}

// PickMember chooses a given member instead of Pick's choice. It returns false
// unless that member is among the best upstreams that the request has not been sent to yet.
func (p *Pool[T]) PickMember(id string, r Request) (Attempt[T], bool) {
	var buf [8]*entry[T]
	now := p.clock.now()
	if e := find(p.current.Load().candidates(buf[:0], &r, now), id); e != nil {
		return p.begin(e, &r, now), true
	}
	return Attempt[T]{}, false
}

// Force starts an attempt at an upstream regardless of its class, as a fallback when Pick finds none.
// If the upstream is not a member, the attempt is not counted in [Pool.Status].
func (p *Pool[T]) Force(id string, value T, k Kind) Attempt[T] {
	e := find(p.current.Load().entries, id)
	if e == nil {
		e = &entry[T]{member: p.newMember(id, new(counts)), value: value}
	}
	return e.attempt(k)
}

// candidates returns the entries that the policy may choose from. It may use buf for the result. If
// the best members are all paused, a request with [Request.Own] gets no candidates, so that it waits
// instead of using a less healthy member.
func (s *snapshot[T]) candidates(buf []*entry[T], r *Request, now time.Duration) []*entry[T] {
	best := s.best(buf, r)
	if r.Own {
		return unpaused(buf, best, r.Claim, now)
	}
	return best
}

// best returns the best-ranked entries that the request has not tried. It may use buf for the result.
// It skips members that run an older Kubernetes version than clients may have seen, as long as an
// up-to-date member is Ready: retrying the same member is safer than using an older API.
func (s *snapshot[T]) best(buf []*entry[T], r *Request) []*entry[T] {
	if r.AnyVersion {
		return untried(buf, s.ready(), r)
	}
	for i := range s.groups {
		g := &s.groups[i]
		if g.older && !s.groups[0].older && s.groups[0].tier == tierReady {
			continue
		}
		if len(r.Tried) == 0 {
			return g.entries
		}
		if candidates := untried(buf, g.entries, r); len(candidates) > 0 {
			return candidates
		}
	}
	return nil
}

// DrainedSince reports whether an operator has begun to drain the attempt's upstream since
// it was chosen.
func (p *Pool[T]) DrainedSince(a Attempt[T]) bool {
	latest := find(p.current.Load().entries, a.ID())
	return latest != nil && latest.draining && !a.entry.draining
}

// untried appends to buf the entries that the request has not been sent to yet.
func untried[T any](buf, entries []*entry[T], r *Request) []*entry[T] {
	for _, e := range entries {
		if !slices.Contains(r.Tried, e.id) {
			buf = append(buf, e)
		}
	}
	return buf
}

// choose applies the policy to candidates that all have the same rank.
func (p *Pool[T]) choose(c []*entry[T], r *Request, now time.Duration) *entry[T] {
	switch policy := p.config.Load().Policy; policy {
	case PolicyRandom, PolicyRoundRobin:
		if r.Passthrough {
			c = p.rotated(c)
		}
		return p.draw(c, policy == PolicyRoundRobin, now)
	case PolicyLeastRequest:
		return p.lessLoaded(c, r.Kind.Stream(), now)
	case PolicySticky:
		if r.Own && r.Kind.Stream() && len(r.Tried) > 0 {
			// All streams of a client can lose their upstream at once. Spread them, so that no
			// single upstream gets them all.
			return p.lessLoaded(c, true, now)
		}
	}
	return p.sticky(c, r, now)
}
