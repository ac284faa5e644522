package balancer

import (
	"time"
)

// spillFactor is how far above the mean load a bound upstream may be.
const spillFactor = 1.25

// sticky returns the upstream that the key is bound to, or binds it to one.
// Under load, requests that may move spill over to others. If the bindings have
// no room for an identity, its member is chosen by hash.
func (p *Pool[T]) sticky(c []*entry[T], r *Request, now time.Duration) *entry[T] {
	if r.Kind == Upgrade {
		return p.lessLoaded(c, true, now) // a tunnel does not read from a cache
	}
	identity := p.bindings.hash(r.Key)
	was := p.bindings.get(identity, now)
	bound := tagged(c, was)
	if bound == nil {
		// By short requests: the number of streams only shows how long a server
		// has been up.
		bound = p.lessLoaded(c, false, now)
		if len(r.Tried) > 0 || r.Own && was != 0 {
			return bound // for this request alone
		}
		is := p.bindings.bind(identity, was, bound.tag, now)
		if is == 0 {
			bound = hashed(c, identity)
		} else if first := tagged(c, is); first != nil {
			bound = first
		}
	}
	if r.Kind.spills() && len(c) > 1 {
		return p.spill(c, bound, now)
	}
	return bound
}

// hashed returns the entry for an identity that cannot be remembered: always
// the same one for the same candidates, and if a candidate disappears, only its
// own identities move (highest random weight hashing, after Thaler and
// Ravishankar, 1998). It must not depend on anything else, such as the load, or
// the identity's next request would go elsewhere.
func hashed[T any](c []*entry[T], identity uint64) *entry[T] {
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

func tagged[T any](c []*entry[T], t tag) *entry[T] {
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

// spill returns the bound entry, unless it would then have more than 1.25 times
// its share of the short requests: then the least loaded one.
func (p *Pool[T]) spill(c []*entry[T], bound *entry[T], now time.Duration) *entry[T] {
	mine := bound.inFlight.Load()
	if mine == 0 {
		return bound
	}
	total, weights := int64(1), 0.0
	for _, e := range c {
		total += e.inFlight.Load()
		weights += e.weight(now)
	}
	if float64(mine) < spillFactor*float64(total)*bound.weight(now)/weights {
		return bound // with this request, the entry stays within its share, rounded up
	}
	least, lowest := bound, p.load(bound, false, now)
	skip := p.oneOf(len(c)) // not always the first among equals
	for i := range c {
		e := c[(i+skip)%len(c)]
		if load := p.load(e, false, now); load < lowest {
			least, lowest = e, load
		}
	}
	return least
}

// lessLoaded draws two candidates at random and returns the one with the lower
// load for its weight (the power of two choices).
func (p *Pool[T]) lessLoaded(c []*entry[T], streams bool, now time.Duration) *entry[T] {
	if len(c) == 1 {
		return c[0]
	}
	i, j := p.oneOf(len(c)), p.oneOf(len(c)-1)
	if j >= i {
		j++
	}
	if p.load(c[j], streams, now) < p.load(c[i], streams, now) {
		return c[j]
	}
	return c[i]
}

// load is an entry's load relative to its weight, counting one more request of the kind.
func (p *Pool[T]) load(e *entry[T], streams bool, now time.Duration) float64 {
	return float64(e.count(streams).Load()+1) / e.weight(now)
}

// draw takes a candidate at random or in turn. One in slow start is taken with
// a probability equal to its weight; otherwise another one is drawn.
func (p *Pool[T]) draw(c []*entry[T], inTurn bool, now time.Duration) *entry[T] {
	var e *entry[T]
	for range 4 * len(c) { // bounded, as all of them may be in slow start
		if inTurn {
			e = c[(p.turn.Add(1)-1)%uint64(len(c))]
		} else {
			e = c[p.oneOf(len(c))]
		}
		if w := e.weight(now); w == 1 || p.options.Random() < w {
			break
		}
	}
	return e
}
