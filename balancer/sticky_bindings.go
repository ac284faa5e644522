package balancer

import (
	"hash/maphash"
	"sync"
	"time"
)

const (
	bindingIdle  = 5 * time.Minute // must be whole seconds
	mostBindings = 400_000         // they take about 10 MiB
)

// bindings remember which member each identity is bound to. They grow with the number of identities
// in use, and forget identities that were not used for five minutes.
//
// An identity in use is never evicted for another. If an attacker invents so many identities that
// there is no room, new ones are not remembered. [Pool.sticky] keeps those at their member by a hash.
type bindings struct {
	seed maphash.Seed

	mu sync.Mutex // guards the rest
	// recent has the identities that were used since turned, and older the others. So idle
	// identities are dropped all at once, without a search under the lock.
	recent, older map[uint64]binding
	turned        uint32 // in seconds
}

type binding struct {
	member tag
	used   uint32 // in seconds
}

// A tag is a hash of a member's ID. Zero means no member.
type tag uint32

func newBindings() bindings {
	return bindings{seed: maphash.MakeSeed(), recent: map[uint64]binding{}}
}

// hash returns an identity's hash. A collision is harmless: both identities
// then share a member.
func (b *bindings) hash(key string) uint64 { return maphash.String(b.seed, key) }

func (b *bindings) tag(id string) tag {
	return max(tag(maphash.String(b.seed, id)), 1)
}

// seconds converts a time to the unit in which bindings store it.
func seconds(now time.Duration) uint32 { return uint32(now / time.Second) }

// idle reports whether more than five minutes have passed since a time. That time may be slightly
// ahead of now, if another goroutine has recorded it.
func idle(since, now uint32) bool { return now > since+seconds(bindingIdle) }

// get returns the member that the identity is bound to, and counts as a use of the binding. It
// returns 0 if there is no binding, or if the binding was not used for five minutes.
func (b *bindings) get(hash uint64, now time.Duration) tag {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.use(hash, seconds(now))
}

// bind binds the identity to a member, unless its binding has changed from was meanwhile. It
// returns the member that the identity is bound to afterwards, or 0 if there is no room.
func (b *bindings) bind(hash uint64, was, member tag, now time.Duration) tag {
	b.mu.Lock()
	defer b.mu.Unlock()
	switch is := b.use(hash, seconds(now)); {
	case is != 0 && is != was:
		return is
	case is == 0 && len(b.recent)+len(b.older) >= mostBindings:
		return 0
	}
	b.recent[hash] = binding{member, seconds(now)}
	return member
}

// use is get for a caller that holds the lock. An identity that is in use is in recent afterwards.
func (b *bindings) use(hash uint64, now uint32) tag {
	if idle(b.turned, now) {
		b.recent, b.older, b.turned = map[uint64]binding{}, b.recent, now
	}
	bound, recent := b.recent[hash]
	if !recent {
		bound = b.older[hash]
		delete(b.older, hash)
	}
	if bound.member == 0 || idle(bound.used, now) {
		return 0
	}
	if !recent || now > bound.used {
		b.recent[hash] = binding{bound.member, now}
	}
	return bound.member
}
