package balancer

import (
	"sync/atomic"
	"time"
)

const (
	smallestTable = 8
	largestTable  = 1 << 13 // 128 KiB
)

// bindingTable is a hash table with linear probing. A taken slot keeps its
// identity for the life of the table, so that it can be read without a lock;
// idle identities are dropped when the table is replaced.
type bindingTable struct {
	slots []bindingSlot // their number is a power of two
}

type bindingSlot struct {
	hash  atomic.Uint64 // of the identity; 0: free
	bound atomic.Uint64 // the member's tag, and below it the second of the last use
}

// tableSize is the size at which a table is half full, or less.
func tableSize(identities int) int {
	size := smallestTable
	for size < 2*(identities+1) && size < largestTable {
		size *= 2
	}
	return size
}

func newBindingTable(identities int) *bindingTable {
	return &bindingTable{slots: make([]bindingSlot, tableSize(identities))}
}

// room is how many slots may be taken: above three quarters, probing is slow.
func (t *bindingTable) room() int { return len(t.slots) / 4 * 3 }

// first is where the search for an identity begins. The lowest bits chose the
// shard.
func (t *bindingTable) first(hash uint64) uint64 { return hash / bindingShards }

// find returns the identity's slot, or nil.
func (t *bindingTable) find(hash uint64) *bindingSlot {
	mask := uint64(len(t.slots) - 1)
	for i := t.first(hash); ; i++ {
		slot := &t.slots[i&mask]
		switch slot.hash.Load() {
		case hash:
			return slot
		case 0:
			return nil
		}
	}
}

// add takes a slot for an identity that has none. The caller holds the lock.
func (t *bindingTable) add(hash uint64, member tag, now uint32) {
	mask := uint64(len(t.slots) - 1)
	i := t.first(hash)
	for t.slots[i&mask].hash.Load() != 0 {
		i++
	}
	t.slots[i&mask].set(member, now)
	t.slots[i&mask].hash.Store(hash) // last: readers see the slot from now on
}

// live counts the identities that are not idle.
func (t *bindingTable) live(now uint32) (n int) {
	if t == nil {
		return 0
	}
	for i := range t.slots {
		if t.slots[i].live(now) {
			n++
		}
	}
	return n
}

// take adds the identities of another table that are not idle, and returns
// their number. A use that is noted in the other table in the meantime is lost,
// until the next use.
func (t *bindingTable) take(other *bindingTable, now uint32) (n int) {
	if other == nil {
		return 0
	}
	for i := range other.slots {
		if slot := &other.slots[i]; slot.live(now) {
			member, used := slot.get()
			t.add(slot.hash.Load(), member, used)
			n++
		}
	}
	return n
}

func (s *bindingSlot) set(member tag, now uint32) { s.bound.Store(uint64(member)<<32 | uint64(now)) }

func (s *bindingSlot) get() (member tag, used uint32) {
	bound := s.bound.Load()
	return tag(bound >> 32), uint32(bound)
}

func (s *bindingSlot) live(now uint32) bool {
	_, used := s.get()
	return s.hash.Load() != 0 && !idle(used, now)
}

// idle reports whether an identity last used at that time is idle. Another
// goroutine's time may be slightly ahead.
func idle(used, now uint32) bool { return now > used+uint32(bindingIdle/time.Second) }

// use returns the member that the slot's identity is bound to, 0 if it is idle,
// and notes the use; noted is false if a use was already noted in this second.
func (s *bindingSlot) use(now uint32) (member tag, noted bool) {
	bound := s.bound.Load()
	used := uint32(bound)
	if now <= used {
		return tag(bound >> 32), false
	}
	if idle(used, now) {
		return 0, false
	}
	return tag(bound >> 32), s.bound.CompareAndSwap(bound, bound-uint64(used)+uint64(now))
}
