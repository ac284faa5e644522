package balancer

import (
	"hash/maphash"
	"sync"
	"time"
)

const (
	bindingIdle = 5 * time.Minute // must be whole seconds
	maxBindings = 400_000
	// epoch is the time in bindings at which the pool starts. A zero time has therefore always expired.
	epoch = bindingIdle + time.Second
	// lastingAfter is how long after its first request a client has to send another to count as lasting.
	lastingAfter = 30 * time.Second
)

// bindings is the sticky policy's table from client identity to member. Entries expire after
// bindingIdle without use.
//
// Active entries are never evicted, so a flood of new identities cannot move existing clients. When
// the table is full, [Pool.sticky] assigns new identities by hash.
type bindings struct {
	seed maphash.Seed

	mu  sync.Mutex // guards the rest; see [bindings.lock]
	now uint32     // in seconds from epoch, as are the other times
	// recent holds the identities used since rotatedAt, and older those of the period before. Rotating
	// the maps drops expired entries without a scan under the lock.
	recent, older map[uint64]binding
	rotatedAt     uint32
	// clients counts the bindings that a client has used within bindingIdle. byLastRequest has the same counts
	// for each second, so that they too expire without a scan.
	clients       map[clientGroup]int
	byLastRequest map[lastRequest]int
	writes        map[uint64]int // those in flight, by identity
}

type binding struct {
	member tag
	used   uint32
	// The times of the client's own requests, without kuberelay's and without passthrough connections.
	firstRequest, lastRequest uint32
	staysUntil                uint32 // until then, it moves only after a failure
	nextFasterMove            uint32 // until then, it does not move to a faster member
}

// clientGroup is a member's lasting clients, or its other ones.
type clientGroup struct {
	member  tag
	lasting bool
}

type lastRequest struct {
	clientGroup
	at uint32
}

func (b binding) counted() lastRequest {
	return lastRequest{clientGroup{b.member, b.lastRequest >= b.firstRequest+seconds(lastingAfter)}, b.lastRequest}
}

// A tag is a hash of a member's ID. Zero means no member.
type tag uint32

func newBindings() bindings {
	return bindings{
		seed: maphash.MakeSeed(), recent: map[uint64]binding{},
		clients: map[clientGroup]int{}, byLastRequest: map[lastRequest]int{}, writes: map[uint64]int{},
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
	target := seconds(epoch + now)
	for ; b.now < target && len(b.clients) > 0; b.now++ { // at most for the seconds of bindingIdle
		for group := range b.clients {
			expired := lastRequest{group, b.now - seconds(bindingIdle)}
			b.count(expired, -b.byLastRequest[expired])
		}
	}
	b.now = max(b.now, target) // another goroutine may have read the clock later
	if b.idle(b.rotatedAt) {
		b.older = b.recent
		b.recent = map[uint64]binding{}
		b.rotatedAt = b.now
	}
}

func (b *bindings) count(r lastRequest, n int) {
	if !b.idle(r.at) {
		add(b.clients, r.clientGroup, n)
		add(b.byLastRequest, r, n)
	}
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
	next.used = b.now
	if next == old { // as for most requests
		return true
	}
	if old.member == 0 && len(b.recent)+len(b.older) >= maxBindings {
		return false
	}
	b.count(old.counted(), -1)
	b.count(next.counted(), 1)
	b.recent[identity] = next
	delete(b.older, identity)
	return true
}

// mustStay reports whether a client writes, or has recently written or moved. The caller holds the lock.
func (b *bindings) mustStay(identity uint64, bound binding) bool {
	return b.now < bound.staysUntil || b.writes[identity] > 0
}

// staying returns a binding that moves only after a failure for at least d. The caller holds the lock.
func (b *bindings) staying(bound binding, d time.Duration) binding {
	bound.staysUntil = max(bound.staysUntil, b.now+1+seconds(d))
	return bound
}

// usedBy returns a binding as a request leaves it. An upgrade counts as a write that ends at once, because its
// stream may stay open for hours. The caller holds the lock.
func (b *bindings) usedBy(bound binding, r *Request) binding {
	if r.fromClient() {
		if b.idle(bound.lastRequest) {
			bound.firstRequest = b.now
		}
		bound.lastRequest = b.now
	}
	if r.writes() {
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

// clientsOf returns how many clients a member has, and how many of them are lasting. The caller holds the lock.
func (b *bindings) clientsOf(member tag) (all, lasting int) {
	lasting = b.clients[clientGroup{member, true}]
	return lasting + b.clients[clientGroup{member, false}], lasting
}
