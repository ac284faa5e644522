package balancer

import (
	"hash/maphash"
	"sync"
	"time"
)

const (
	bindingIdle = 5 * time.Minute // must be whole seconds
	maxBindings = 400_000         // about 10 MiB
)

// bindings is the sticky policy's table from client identity to member. Entries expire after
// bindingIdle without use.
//
// Active entries are never evicted, so a flood of new identities cannot move existing clients. When
// the table is full, [Pool.sticky] assigns new identities by hash.
type bindings struct {
	seed maphash.Seed

	mu sync.Mutex // guards the rest
	// recent holds the identities used since rotatedAt, and older those of the period before. Rotating
	// the maps drops expired entries without a scan under the lock.
	recent, older map[uint64]binding
	rotatedAt     uint32 // in seconds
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
	return b.getLocked(hash, seconds(now))
}

// bind is a compare-and-swap: it binds the identity to member, unless it is now bound to a member
// other than previous. It returns the resulting binding, or 0 if the table is full.
func (b *bindings) bind(hash uint64, previous, member tag, now time.Duration) tag {
	b.mu.Lock()
	defer b.mu.Unlock()
	switch current := b.getLocked(hash, seconds(now)); {
	case current != 0 && current != previous:
		return current
	case current == 0 && len(b.recent)+len(b.older) >= maxBindings:
		return 0
	}
	b.recent[hash] = binding{member, seconds(now)}
	return member
}

// getLocked is get for a caller that holds the lock. It moves an unexpired binding to recent.
func (b *bindings) getLocked(hash uint64, now uint32) tag {
	if idle(b.rotatedAt, now) {
		b.recent, b.older, b.rotatedAt = map[uint64]binding{}, b.recent, now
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
