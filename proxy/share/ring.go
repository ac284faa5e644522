package share

import (
	"sort"
	"sync/atomic"
	"time"
)

const (
	// ringBytes is how much a ring keeps, and the size of the longest event that is
	// shared. etcd stores objects of up to 1.5 MiB, which are longer in JSON.
	ringBytes = 4 << 20
	// While the rings of a hub have more than hubBytes together, each keeps only
	// leanRingBytes: as much as may wait for a client that has a watch of its own.
	hubBytes      = 64 << 20
	leanRingBytes = 256 << 10
	// ringAge is how long an event is kept: as long as in an API server's own history.
	ringAge = 75 * time.Second
)

// event is one frame of a feed. Its bytes never change.
type event struct {
	bytes    []byte
	version  uint64
	bookmark bool // it is also for clients that have this version
	offset   int64
	received time.Time
}

// ring has the latest events of a feed, which are numbered from 0.
type ring struct {
	events      []event
	first       int64         // the number of events[0]
	floor, head uint64        // the ring has all events after version floor, up to head
	written     int64         // bytes of all events so far
	kept        *atomic.Int64 // bytes in all rings of the hub
}

func (r *ring) limit() int64 {
	if r.kept.Load() > hubBytes {
		return leanRingBytes
	}
	return ringBytes
}

// add appends an event, and drops older ones that exceed the limits.
func (r *ring) add(e event) {
	e.offset = r.written
	r.events, r.head = append(r.events, e), e.version
	r.written += int64(len(e.bytes))
	r.kept.Add(int64(len(e.bytes)))
	for len(r.events) > 1 && (r.written-r.events[0].offset > r.limit() || e.received.Sub(r.events[0].received) > ringAge) {
		r.drop()
	}
}

func (r *ring) drop() {
	r.floor = r.events[0].version
	r.kept.Add(-int64(len(r.events[0].bytes)))
	r.events[0] = event{}
	r.events, r.first = r.events[1:], r.first+1
}

// find returns the number of the first event for a client that has all up to a version.
// The client does not fit if the ring lacks some of its events, or may soon drop them.
func (r *ring) find(version uint64) (next int64, fits bool) {
	i := sort.Search(len(r.events), func(i int) bool { return r.events[i].version > version })
	return r.first + int64(i), version >= r.floor && (i == len(r.events) || r.written-r.events[i].offset <= r.limit()/2)
}

// at returns the event of a number that is not below first; nil: it has not come yet.
func (r *ring) at(number int64) *event {
	if i := number - r.first; i < int64(len(r.events)) {
		return &r.events[i]
	}
	return nil
}
