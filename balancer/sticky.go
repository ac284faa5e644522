package balancer

import (
	"cmp"
	"math"
	"slices"
	"time"
)

// The sticky policy binds each client to the member with the fewest clients. After a restart or a drain, it
// evens out the counts by moving clients at their next read. The new member's caches may lag, and it may not
// reach its webhooks yet, so these limits apply.
const (
	// A client's member must have at least minExcess more clients than the other, and over minExcessRatio
	// times as many.
	minExcess      = 3
	minExcessRatio = 1.25

	stayAfterWrite = 30 * time.Second // from the end of the write
	stayAfterMove  = time.Minute
	// readyBeforeMoves is how long a member must have been in the best tier before clients move to it.
	readyBeforeMoves = 30 * time.Second

	// congestionMargin keeps small numbers of requests from counting as congestion: see [uncongested].
	congestionMargin = 4
)

// sticky returns the member that the request's key is bound to. If that is not a candidate, it
// chooses another and rebinds the key, except for a request with [Request.Own]. If the table of
// bindings is full, it falls back to hashing.
func (p *Pool[T]) sticky(c []*entry[T], r *Request, now time.Duration) *entry[T] {
	identity := p.bindings.hash(r.Key)
	m := p.follow(c, r, identity, now)
	switch {
	case m.to == nil:
		return p.place(c, r, identity, now)
	case m.faster:
		p.reportFaster(m.from, m.to)
	case m.to != m.from && p.options.OnRebalance != nil:
		p.options.OnRebalance(r.Key, m.from.id, m.to.id)
	}
	return m.to
}

// move has a client's member before and after a request. They are equal if the client stays.
type move[T any] struct {
	from, to *entry[T]
	faster   bool // the client has moved for a lower latency, not to even out the load
}

// follow uses an identity's binding, and moves it if another candidate is faster or has fewer clients.
// It returns the zero value unless the identity is bound to a candidate.
func (p *Pool[T]) follow(c []*entry[T], r *Request, identity uint64, now time.Duration) move[T] {
	b := &p.bindings
	b.lock(now)
	defer b.mu.Unlock()
	old := b.get(identity)
	from := findByTag(c, old.member)
	if from == nil {
		return move[T]{}
	}
	used := b.usedBy(old, r)
	b.put(identity, old, used)
	// Only a client's first request of each second compares the members.
	if old.lastRequest == b.now || !r.mayRebalance() || b.mustStay(identity, old) {
		return move[T]{from: from, to: from}
	}
	if to := moveIfSlower(b, c, from, identity, now); to != from {
		return move[T]{from: from, to: to, faster: true}
	}
	to := moveTarget(b, c, from, now)
	if to != from {
		moved := b.staying(used, stayAfterMove)
		moved.member = to.tag
		b.put(identity, used, moved)
	}
	return move[T]{from: from, to: to}
}

// acceptsMoves reports whether clients may move to the member while their own still works.
func (m *member) acceptsMoves(now time.Duration) bool {
	return now-readyBeforeMoves >= time.Duration(m.readySince.Load()) && !m.avoided(now)
}

// moveTarget returns the candidate to which a client of from should move, or from. The caller holds b's lock.
func moveTarget[T any](b *bindings, c []*entry[T], from *entry[T], now time.Duration) *entry[T] {
	if slices.ContainsFunc(c, func(e *entry[T]) bool { return e.preferred }) {
		return from
	}
	var buf [8]*entry[T]
	all, lasting := b.clientsOf(from.tag)
	// A client that has gone still counts, but cannot move. So the lasting clients must be uneven too, or
	// they would all move to make up for many short-lived ones.
	targets := slices.DeleteFunc(uncongested(buf[:0], c, now), func(e *entry[T]) bool {
		allThere, lastingThere := b.clientsOf(e.tag)
		return !e.acceptsMoves(now) || e.slower(c, now) ||
			!exceeds(all, allThere, e.weight(now)) || !exceeds(lasting, lastingThere, e.weight(now))
	})
	return cmp.Or(fewestClients(b, targets, 0, now), from)
}

// exceeds reports whether one member has too many clients, compared with another of some weight.
func exceeds(clients, others int, weight float64) bool {
	here := float64(clients)
	there := float64(others) / weight
	return here >= there+minExcess && here > there*minExcessRatio
}

// place chooses a member for an identity that is not bound to a candidate.
func (p *Pool[T]) place(c []*entry[T], r *Request, identity uint64, now time.Duration) *entry[T] {
	var buf, fastestBuf [8]*entry[T]
	open := preferred(p.withoutDelayedFailBack(c, r, identity, now))
	open = fastest(fastestBuf[:0], open, now)
	if !r.Passthrough {
		open = uncongested(buf[:0], open, now)
	}
	chosen := p.draw(open, false, now)

	b := &p.bindings
	b.lock(now)
	defer b.mu.Unlock()
	old := b.get(identity)
	if bound := findByTag(c, old.member); bound != nil {
		chosen = bound // another request has just bound it
	} else if fewest := fewestClients(b, open, slices.Index(open, chosen), now); !r.Passthrough && !fewest.avoided(now) {
		chosen = fewest
	}
	if chosen.preferred && !r.Auxiliary {
		chosen.lastPlaced.Store(identity)
	}
	next := b.usedBy(old, r)
	if keep := r.Own && (old.member != 0 || len(r.Tried) > 0); !keep {
		next.member = chosen.tag
	}
	if next.member != 0 && !b.put(identity, old, next) {
		return chooseByHash(c, identity)
	}
	return chosen
}

// fewestClients returns the candidate that would have the fewest clients, relative to its weight, if it got
// one more. Among equals, it takes the next from c[first] on. The caller holds b's lock.
func fewestClients[T any](b *bindings, c []*entry[T], first int, now time.Duration) (best *entry[T]) {
	least := math.Inf(1)
	for i := range c {
		e := c[(first+i)%len(c)]
		clients, _ := b.clientsOf(e.tag)
		if load := float64(clients+1) / e.weight(now); load < least {
			best = e
			least = load
		}
	}
	return best
}

// uncongested appends to buf the candidates that do not have far more short requests in flight than another.
// Streams do not count, because their number only shows how long a server has been up. A member that is idle
// because of slow start or errors makes no other look congested.
func uncongested[T any](buf, c []*entry[T], now time.Duration) []*entry[T] {
	var idlest *entry[T]
	var least int64
	for _, e := range c {
		if n := e.inFlight.Load(); (idlest == nil || n < least) && e.weight(now) == 1 && !e.avoided(now) {
			idlest = e
			least = n
		}
	}
	for _, e := range c {
		if idlest == nil || e == idlest || e.inFlight.Load() <= 2*least+congestionMargin {
			buf = append(buf, e)
		}
	}
	return buf
}

// Rebind moves the sticky binding of a [Request.Key] from a member that has failed its requests to another.
// It returns false, and changes nothing, unless the key is bound to from. For the next 10 minutes, no client
// moves to from to even out the load.
func (p *Pool[T]) Rebind(key, from, to string) bool {
	b := &p.bindings
	now := p.clock.now()
	entries := p.current.Load().entries
	identity := b.hash(key)
	failing := find(entries, from)
	working := find(entries, to)
	b.lock(now)
	defer b.mu.Unlock()
	old := b.get(identity)
	if failing == nil || working == nil || old.member != failing.tag {
		return false
	}
	failing.avoidance.add(rebound, now)
	next := b.staying(old, stayAfterMove)
	next.member = working.tag
	return b.put(identity, old, next)
}

// chooseByHash chooses by rendezvous hashing (Thaler and Ravishankar, 1998), for an identity that does
// not fit in the table of bindings. Removing a candidate moves only that candidate's identities. Load
// is ignored, so that the choice is the same for every request.
func chooseByHash[T any](c []*entry[T], identity uint64) *entry[T] {
	best := c[0]
	highest := uint64(0)
	for _, e := range c {
		h := identity ^ uint64(e.tag)<<32 ^ uint64(e.tag)
		h = (h ^ h>>33) * 0xff51afd7ed558ccd
		h = (h ^ h>>33) * 0xc4ceb9fe1a85ec53
		h ^= h >> 33
		if h > highest {
			best = e
			highest = h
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
