package balancer

import (
	"cmp"
	"slices"
	"time"
)

// sticky returns the upstream that the request's key is bound to. If that upstream is not among the
// candidates, sticky chooses another and binds the key to it. One of kuberelay's own requests does
// not change an existing binding. If the bindings have no room for an identity, its member is
// chosen by hash.
func (p *Pool[T]) sticky(c []*entry[T], r *Request, now time.Duration) *entry[T] {
	identity := p.bindings.hash(r.Key)
	was := p.bindings.get(identity, now)
	if bound := findByTag(c, was); bound != nil {
		return bound
	}
	// Compare short requests, because the number of streams only shows how long a server has been
	// up.
	chosen := p.lessLoaded(preferred(c), false, now)
	if r.Own && (was != 0 || len(r.Tried) > 0) {
		return chosen
	}
	is := p.bindings.bind(identity, was, chosen.tag, now)
	if is == 0 {
		return chooseByHash(c, identity)
	}
	return cmp.Or(findByTag(c, is), chosen) // another request may have bound the key first
}

// preferred returns the preferred candidates, or all if there are none.
func preferred[T any](c []*entry[T]) (some []*entry[T]) {
	for _, e := range c {
		if e.preferred {
			some = append(some, e)
		}
	}
	if some == nil {
		return c
	}
	return some
}

// ReturnToPreferred ends the bindings to all but the preferred members, if there are any.
func (p *Pool[T]) ReturnToPreferred() {
	all := p.current.Load().entries
	stay := preferred(all)
	for _, e := range all {
		if !slices.Contains(stay, e) {
			p.change(e.id, func(e *entry[T], _ []*entry[T]) { e.tag = max(e.tag+1, 1) })
		}
	}
}

// chooseByHash returns the entry for an identity that cannot be remembered. It always returns the same
// entry for the same candidates, and if a candidate disappears, only that candidate's identities
// move (highest random weight hashing, after Thaler and Ravishankar, 1998). The result must not
// depend on anything else, such as the load, or the identity's next request would go elsewhere.
func chooseByHash[T any](c []*entry[T], identity uint64) *entry[T] {
	best, highest := c[0], uint64(0)
	for _, e := range c {
		h := identity ^ uint64(e.tag)<<32 ^ uint64(e.tag)
		h = (h ^ h>>33) * 0xff51afd7ed558ccd
		h = (h ^ h>>33) * 0xc4ceb9fe1a85ec53
		h ^= h >> 33
		if h > highest {
			best, highest = e, h
		}
	}
	return best
}

func findByTag[T any](c []*entry[T], t tag) *entry[T] {
	for _, e := range c {
		if e.tag == t {
			return e
		}
	}
	return nil
}

func find[T any](c []*entry[T], id string) *entry[T] {
	for _, e := range c {
		if e.id == id {
			return e
		}
	}
	return nil
}

// lessLoaded draws two candidates at random, and returns the one with the lower load relative to
// its weight (the power of two choices).
func (p *Pool[T]) lessLoaded(c []*entry[T], streams bool, now time.Duration) *entry[T] {
	if len(c) == 1 {
		return c[0]
	}
	i, j := p.randomIndex(len(c)), p.randomIndex(len(c)-1)
	if j >= i {
		j++
	}
	if c[j].load(streams, now) < c[i].load(streams, now) {
		return c[j]
	}
	return c[i]
}

// load returns the entry's load relative to its weight, as it would be with one more stream or
// short request.
func (e *entry[T]) load(streams bool, now time.Duration) float64 {
	return float64(e.count(streams).Load()+1) / e.weight(now)
}

// draw takes a candidate at random or in turn. A candidate in slow start is accepted with a
// probability equal to its weight. Otherwise another candidate is drawn.
func (p *Pool[T]) draw(c []*entry[T], inTurn bool, now time.Duration) *entry[T] {
	var e *entry[T]
	for range 4 * len(c) { // the loop is bounded, because all candidates may be in slow start
		if inTurn {
			e = c[(p.turn.Add(1)-1)%uint64(len(c))]
		} else {
			e = c[p.randomIndex(len(c))]
		}
		if w := e.weight(now); w == 1 || p.options.Random() < w {
			break
		}
	}
	return e
}
