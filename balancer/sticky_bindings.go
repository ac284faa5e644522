package balancer

import (
	"hash/maphash"
	"sync"
	"sync/atomic"
	"time"
)

const (
	bindingShards = 64              // must be a power of two
	bindingIdle   = 5 * time.Minute // must be whole seconds
	bindingSweep  = bindingIdle / bindingShards
)

// bindings remember which member each identity is bound to. They grow with the number of identities
// in use, and forget identities that were not used for five minutes. Reading takes no lock, and
// binding locks one shard.
//
// An identity in use is never evicted for another. If an attacker invents so many identities that a
// shard is full (about 390,000 in all, which take 8 MiB), new ones are not remembered.
// [Pool.sticky] keeps those at their member by a hash.
type bindings struct {
	seed   maphash.Seed
	shards *[bindingShards]bindingShard

	sweepAt atomic.Uint32 // the time of the next sweep, in seconds
	swept   atomic.Uint32 // the number of sweeps so far, which selects the next shard
}

// bindingShard has the identities whose hashes end in the same bits.
type bindingShard struct {
	table atomic.Pointer[bindingTable] // nil if the shard has no identities

	mu      sync.Mutex // serialises all changes except those of a slot's time of last use
	taken   int        // how many slots of the table are taken; guarded by mu
	renewed uint32     // when the table was made, in seconds; guarded by mu

	_ [64 - 32]byte // pads each shard to one cache line
}

// A tag is a hash of a member's ID. Zero means no member.
type tag uint32

func newBindings() bindings {
	return bindings{seed: maphash.MakeSeed(), shards: new([bindingShards]bindingShard)}
}

// hash returns an identity's hash. A collision is harmless: both identities
// then share a member.
func (b *bindings) hash(key string) uint64 {
	return max(maphash.String(b.seed, key), 1) // 0 marks a free slot
}

func (b *bindings) tag(id string) tag {
	return max(tag(maphash.String(b.seed, id)), 1)
}

func (b *bindings) shard(hash uint64) *bindingShard { return &b.shards[hash%bindingShards] }

// seconds converts a time to the unit in which bindings store it.
func seconds(now time.Duration) uint32 { return uint32(now / time.Second) }

// get returns the member that the identity is bound to, and counts as a use of the binding. It
// returns 0 if there is no binding, or if the binding was not used for five minutes.
func (b *bindings) get(hash uint64, now time.Duration) tag {
	t := b.shard(hash).table.Load()
	if t == nil {
		return 0
	}
	slot := t.find(hash)
	if slot == nil {
		return 0
	}
	member, noted := slot.use(seconds(now))
	if noted { // true at most once a second for each identity, which is often enough
		b.sweep(seconds(now))
	}
	return member
}

// bind binds the identity to a member, unless its binding has changed from was meanwhile. It
// returns the member that the identity is bound to afterwards, or 0 if there is no room.
func (b *bindings) bind(hash uint64, was, member tag, now time.Duration) tag {
	b.sweep(seconds(now))
	s := b.shard(hash)
	s.mu.Lock()
	defer s.mu.Unlock()
	t := s.table.Load()
	if t != nil {
		if slot := t.find(hash); slot != nil {
			if is, _ := slot.use(seconds(now)); is != was && is != 0 {
				return is
			}
			slot.set(member, seconds(now))
			return member
		}
	}
	if t == nil || s.taken >= t.room() {
		if t = s.renew(seconds(now)); t == nil {
			return 0
		}
	}
	t.add(hash, member, seconds(now))
	s.taken++
	return member
}

// renew replaces the table by one that has room, without the idle identities.
// It returns nil if the shard is full. The caller holds the lock.
func (s *bindingShard) renew(now uint32) *bindingTable {
	old := s.table.Load()
	if old != nil && len(old.slots) == largestTable && now == s.renewed {
		return nil // scanning a full table for every new identity would cost too much
	}
	s.renewed = now
	live := old.live(now)
	if live >= largestTable/4*3 {
		return nil
	}
	t := newBindingTable(live)
	s.taken = t.take(old, now)
	s.table.Store(t)
	return t
}

// sweep checks one shard every few seconds, and frees the memory of idle
// identities.
func (b *bindings) sweep(now uint32) {
	at := b.sweepAt.Load()
	if now < at || !b.sweepAt.CompareAndSwap(at, now+uint32(bindingSweep/time.Second)) {
		return
	}
	s := &b.shards[b.swept.Add(1)%bindingShards]
	if !s.mu.TryLock() {
		return // the shard is in use; it will be swept next time
	}
	defer s.mu.Unlock()
	old := s.table.Load()
	if old == nil {
		return
	}
	live := old.live(now)
	switch {
	case live == 0:
		s.taken = 0
		s.table.Store(nil)
	case tableSize(live) < len(old.slots):
		t := newBindingTable(live)
		s.taken = t.take(old, now)
		s.table.Store(t)
	}
}
