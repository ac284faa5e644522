package share

import (
	"sort"
	"sync/atomic"
	"time"
)

const (
	// ringBytes is how many bytes a ring keeps, and also the size of the largest event that is
	// shared. etcd stores objects of up to 1.5 MiB, which are larger in JSON.
	ringBytes = 4 << 20
	// While the rings of the process hold more than allRingsBytes together, each keeps only an equal
	// share of that, and at least its last event.
	allRingsBytes = 64 << 20
	// ringAge is how long an event is kept. An API server's own history keeps events for the same
	// time.
	ringAge = 75 * time.Second
)

// event is one frame of a feed. Its bytes never change.
type event struct {
	bytes    []byte
	version  uint64
	bookmark bool // a bookmark also goes to clients that already have its version
	offset   int64
	received time.Time
}

// ring has the latest events of a feed, which are numbered from 0.
type ring struct {
	events      []event
	first       int64  // the number of events[0]
	floor, head uint64 // the ring has all events after version floor, up to head
	written     int64  // bytes of all events so far
	all         *ringUsage
}

// ringUsage counts the rings that have events, and their bytes.
type ringUsage struct{ rings, bytes atomic.Int64 }

var processRings ringUsage

func (r *ring) limit() int64 {
	if r.all.bytes.Load() > allRingsBytes {
		return min(ringBytes, allRingsBytes/max(1, r.all.rings.Load()))
	}
	return ringBytes
}

// add appends an event, and drops older ones that exceed the limits.
func (r *ring) add(e event) {
	if len(r.events) == 0 {
		r.all.rings.Add(1)
	}
	e.offset = r.written
	r.events = append(r.events, e)
	r.head = e.version
	r.written += int64(len(e.bytes))
	r.all.bytes.Add(int64(len(e.bytes)))
	for len(r.events) > 1 && (r.written-r.events[0].offset > r.limit() || e.received.Sub(r.events[0].received) > ringAge) {
		r.drop()
	}
}

func (r *ring) drop() {
	r.floor = r.events[0].version
	r.all.bytes.Add(-int64(len(r.events[0].bytes)))
	r.events[0] = event{}
	r.events = r.events[1:]
	r.first++
	if len(r.events) == 0 {
		r.all.rings.Add(-1)
	}
}

// find returns the number of the first event for a client that has all events up to a version. fits
// is false if the ring lacks some events that the client needs, or may soon drop them.
func (r *ring) find(version uint64) (next int64, fits bool) {
	i := sort.Search(len(r.events), func(i int) bool { return r.events[i].version > version })
	next = r.first + int64(i)
	if version < r.floor {
		return next, false
	}
	caughtUp := i == len(r.events)
	return next, caughtUp || r.written-r.events[i].offset <= r.limit()/2
}

// at returns the event with the given number, which must not be below r.first. It returns nil if
// that event has not arrived yet.
func (r *ring) at(number int64) *event {
	if i := number - r.first; i < int64(len(r.events)) {
		return &r.events[i]
	}
	return nil
}
