package balancer

import (
	"hash/maphash"
	"sync"
	"time"
)

const (
	bindingIdle = 5 * time.Minute // must be whole seconds
	maxBindings = 400_000
)

// bindings is the sticky policy's table from client identity to member. Entries expire after
// bindingIdle without use.
//
// Active entries are never evicted, so a flood of new identities cannot move existing clients. When
// the table is full, [Pool.sticky] assigns new identities by hash.
type bindings struct {
	seed maphash.Seed

	mu  sync.Mutex // guards the rest; see [bindings.lock]
	now uint32     // in seconds, as are the other times
	// recent holds the identities used since rotatedAt, and older those of the period before. Rotating
	// the maps drops expired entries without a scan under the lock.
	recent, older map[uint64]binding
	rotatedAt     uint32
	// clients counts each member's unexpired bindings of clients. byLastUse has the same counts for each
	// second, so that they too expire without a scan.
	clients   map[tag]int
	byLastUse map[lastUse]int
	writes    map[uint64]int // those in flight, by identity
}

type binding struct {
	lastUse
	staysUntil uint32 // until then, it does not move to even out the load
	isClient   bool   // a client's request has used it, and not only kuberelay's or a passthrough connection
}

type lastUse struct {
	member tag
	used   uint32
}

// A tag is a hash of a member's ID. Zero means no member.
type tag uint32

func newBindings() bindings {
	return bindings{
		seed: maphash.MakeSeed(), recent: map[uint64]binding{},
		clients: map[tag]int{}, byLastUse: map[lastUse]int{}, writes: map[uint64]int{},
	}
}

// hash returns an identity's hash. A collision is harmless: both identities
// then share a member.
func (b *bindings) hash(key string) uint64 { return maphash.String(b.seed, key) }

func (b *bindings) tag(id string) tag {
	return max(tag(maphash.String(b.seed, id)), 1)
}

// seconds converts a time to the unit in which bindings store it.
func seconds(now time.Duration) uint32 { return uint32(now / time.Second) }

// idle reports whether more than five minutes have passed since a time.
func (b *bindings) idle(since uint32) bool { return b.now > since+seconds(bindingIdle) }

// lock takes b.mu, and drops what has expired by now.
func (b *bindings) lock(now time.Duration) {
	b.mu.Lock()
	for b.now < seconds(now) && len(b.clients) > 0 { // at most for the seconds of bindingIdle
		for member := range b.clients {
			expired := lastUse{member, b.now - seconds(bindingIdle)} // in the first minutes, there are none
			b.count(expired, -b.byLastUse[expired])
		}
		b.now++
	}
	b.now = max(b.now, seconds(now)) // another goroutine may have read the clock later
	if b.idle(b.rotatedAt) {
		b.recent, b.older, b.rotatedAt = map[uint64]binding{}, b.recent, b.now
	}
}

func (b *bindings) count(u lastUse, n int) {
	add(b.clients, u.member, n)
	add(b.byLastUse, u, n)
}

// add changes a count, and deletes it at zero.
func add[K comparable](counts map[K]int, key K, n int) {
	if counts[key] += n; counts[key] == 0 {
		delete(counts, key)
	}
}

// get returns an identity's binding, or the zero value if it has none that was used within five minutes.
// The caller holds the lock.
func (b *bindings) get(identity uint64) binding {
	bound, recent := b.recent[identity]
	if !recent {
		bound = b.older[identity]
	}
	if b.idle(bound.used) {
		return binding{}
	}
	return bound
}

// put replaces old, which get has returned, and counts as a use. It returns false if the identity is new,
// and the table is full. The caller holds the lock.
func (b *bindings) put(identity uint64, old, next binding) bool {
	if next.used = b.now; next == old {
		return true
	}
	if old.member == 0 && len(b.recent)+len(b.older) >= maxBindings {
		return false
	}
	if old.isClient {
		b.count(old.lastUse, -1)
	}
	if next.isClient {
		b.count(next.lastUse, 1)
	}
	b.recent[identity] = next
	delete(b.older, identity)
	return true
}

// staying returns a binding that does not move to even out the load for at least d. The caller holds the lock.
func (b *bindings) staying(bound binding, d time.Duration) binding {
	bound.staysUntil = max(bound.staysUntil, b.now+1+seconds(d))
	return bound
}

// usedBy returns a binding as a request leaves it. An upgrade counts as a write that ends at once, because its
// stream may stay open for hours. The caller holds the lock.
func (b *bindings) usedBy(bound binding, r *Request) binding {
	if bound.isClient = bound.isClient || r.fromClient(); r.writes() {
		return b.staying(bound, stayAfterWrite)
	}
	return bound
}

// countWrites adds n to an identity's writes in flight, and keeps it at its member for stayAfterWrite.
func (b *bindings) countWrites(identity uint64, n int, now time.Duration) {
	b.lock(now)
	defer b.mu.Unlock()
	add(b.writes, identity, n)
	if bound := b.get(identity); bound.member != 0 {
		b.put(identity, bound, b.staying(bound, stayAfterWrite))
	}
}

// clientsOf returns how many clients are bound to a member.
func (b *bindings) clientsOf(member tag, now time.Duration) int {
	b.lock(now)
	defer b.mu.Unlock()
	return b.clients[member]
}
