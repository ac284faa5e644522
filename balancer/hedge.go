package balancer

// Hedge chooses a second upstream for a read that is slow at the last upstream in r.Tried. The second
// upstream must be Ready, not paused, and of the same version. Hedge returns false if there is none,
// if the fraction share of all requests has already been hedged, or if the retry budget is exhausted.
// The limits keep hedging from overloading a cluster that is slow as a whole.
func (p *Pool[T]) Hedge(r Request, share float64) (Attempt[T], bool) {
	slow := ""
	if n := len(r.Tried); n > 0 {
		slow = r.Tried[n-1]
	}
	var buf [8]*entry[T]
	now := p.clock.now()
	candidates := unpaused(buf[:0], untried(buf[:0], p.current.Load().readyLike(slow), &r), r.Claim, now)
	if share <= 0 || len(candidates) == 0 || !p.budget.hedge(now, share, r.Claim) {
		return Attempt[T]{}, false
	}
	return p.lessLoaded(candidates, false, now).attempt(r.Kind), true
}

// Again starts another attempt at the same upstream as a, regardless of its class.
func (p *Pool[T]) Again(a Attempt[T], k Kind) Attempt[T] { return a.entry.attempt(k) }

// attempt starts an attempt at e, and counts it as in flight.
func (e *entry[T]) attempt(k Kind) Attempt[T] {
	a := Attempt[T]{entry: e, began: e.breaker.current(), stream: k.Stream()}
	e.count(a.stream).Add(1)
	return a
}
