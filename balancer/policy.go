package balancer

import (
	"cmp"
	"slices"
	"strings"
	"time"
)

// sticky returns the upstream that the request's key is bound to. If that is not a candidate, it
// chooses another and rebinds the key, except for a request with [Request.Own]. If the table of
// bindings is full, it falls back to hashing.
func (p *Pool[T]) sticky(c []*entry[T], r *Request, now time.Duration) *entry[T] {
	identity := p.bindings.hash(r.Key)
	previous := p.bindings.get(identity, now)
	if bound := findByTag(c, previous); bound != nil {
		return bound
	}
	var chosen *entry[T]
	if r.Passthrough {
		// There are no short requests to compare, so the lower weight would always lose.
		chosen = p.draw(preferred(c), false, now)
	} else {
		// Compare short requests, because the number of streams only shows how long a server has been
		// up.
		chosen = p.lessLoaded(preferred(c), false, now)
	}
	if r.Own && (previous != 0 || len(r.Tried) > 0) {
		return chosen
	}
	current := p.bindings.bind(identity, previous, chosen.tag, now)
	if current == 0 {
		return chooseByHash(c, identity)
	}
	return cmp.Or(findByTag(c, current), chosen) // another request may have bound the key first
}

// preferred returns the preferred candidates, or all if there are none.
func preferred[T any](c []*entry[T]) (matches []*entry[T]) {
	for _, e := range c {
		if e.preferred {
			matches = append(matches, e)
		}
	}
	if matches == nil {
		return c
	}
	return matches
}

// ReturnToPreferred drops the sticky bindings to members that are not preferred. It does nothing if no
// member is preferred.
func (p *Pool[T]) ReturnToPreferred() {
	all := p.current.Load().entries
	keep := preferred(all)
	for _, e := range all {
		if !slices.Contains(keep, e) {
			// A new tag invalidates all bindings to the member.
			p.updateEntry(e.id, func(e *entry[T], _ []*entry[T]) { e.tag = max(e.tag+1, 1) })
		}
	}
}

// chooseByHash chooses by rendezvous hashing (Thaler and Ravishankar, 1998), for an identity that does
// not fit in the table of bindings. Removing a candidate moves only that candidate's identities. Load
// is ignored, so that the choice is the same for every request.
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
		if w := e.weight(now); w == 1 || p.options.Random() < w {
			break
		}
	}
	return e
}

// rotated returns the candidates from a first one that is random, but fixed for this pool and these
// candidates. Otherwise the pools of all nodes would take their round-robin turns in step.
func (p *Pool[T]) rotated(c []*entry[T]) []*entry[T] {
	var ids strings.Builder
	for _, e := range c {
		ids.WriteString(e.id)
	}
	first := p.bindings.hash(ids.String()) % uint64(len(c))
	return slices.Concat(c[first:], c[:first])
}
