package balancer

import (
	"cmp"
	"slices"
)

// Hedge chooses a second upstream for a read that the last upstream in r.Tried has not answered in
// time. It returns false if no other upstream of the same version is Ready and not paused. It also
// returns false if the given share of all requests was already hedged, or if the retry budget is
// exhausted, because a cluster that is slow as a whole must not get more load.
func (p *Pool[T]) Hedge(r Request, share float64) (Attempt[T], bool) {
	s := p.current.Load()
	version := s.version
	if n := len(r.Tried); n > 0 {
		if late := find(s.entries, r.Tried[n-1]); late != nil {
			version = cmp.Or(late.version, version)
		}
	}
	i := slices.IndexFunc(s.groups, func(g group[T]) bool { return g.tier == tierReady && g.version == version })
	if i < 0 {
		return Attempt[T]{}, false
	}
	var buf [8]*entry[T]
	now := p.clock.now()
	candidates := unpaused(buf[:0], untried(buf[:0], s.groups[i].entries, &r), r.Claim, now)
	if share <= 0 || len(candidates) == 0 || !p.budget.hedge(now, share, r.Claim) {
		return Attempt[T]{}, false
	}
	return p.lessLoaded(candidates, false, now).attempt(r.Kind), true
}

// Again begins another attempt at the upstream of an earlier one, whatever its class.
func (p *Pool[T]) Again(a Attempt[T], k Kind) Attempt[T] { return a.entry.attempt(k) }

// attempt counts a request as in flight at an entry.
func (e *entry[T]) attempt(k Kind) Attempt[T] {
	a := Attempt[T]{entry: e, began: e.breaker.current(), stream: k.Stream()}
	e.count(a.stream).Add(1)
	return a
}
