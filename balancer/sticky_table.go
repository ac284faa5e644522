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
	hash  atomic.Uint64 // the identity's hash; 0 if the slot is free
	bound atomic.Uint64 // the member's tag in the upper half, the second of the last use in the lower
}

// tableSize returns a size at which a table with that many identities is at most half full.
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

// room returns how many slots may be taken. Linear probing gets slow above three quarters.
func (t *bindingTable) room() int { return len(t.slots) / 4 * 3 }

// first returns where the search for an identity begins. It drops the lowest bits, which have
// selected the shard.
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
	t.slots[i&mask].hash.Store(hash) // stored last, because it makes the slot visible to readers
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

// take copies the identities that are not idle from another table, and returns their number. A use
// that is recorded in the other table during the copy is lost, until the identity's next use.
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

// idle reports whether an identity that was last used at the given time is idle. That time may be
// slightly ahead of now, if another goroutine has recorded it.
func idle(used, now uint32) bool { return now > used+uint32(bindingIdle/time.Second) }

// use returns the member that the slot's identity is bound to, or 0 if the identity is idle, and
// records the use. noted is false if a use was already recorded in this second.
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
