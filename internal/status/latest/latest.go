// Package latest remembers when the latest requests for each cluster were served or have failed. Package diagnosis
// decides from that whether a cluster has an outage.
//
// Recording a request neither locks nor allocates. Of two concurrent updates, one may be lost.
package latest

import (
	"hash/maphash"
	"sync"
	"sync/atomic"
	"time"
)

// Window is how long a request says something about its cluster.
const Window = 2 * time.Minute

// Requests has the latest requests of all clusters. The zero value is ready, and safe for concurrent use.
type Requests struct {
	clusters sync.Map // name → *cluster
}

// cluster has its times as offsets from epoch, so that a step of the wall clock changes no age.
type cluster struct {
	epoch          time.Time // a Window before the first request, so that the offset 0 is too old to count
	served, failed last
	failures       [3]atomic.Int64 // a ring with the latest failures
	next           atomic.Uint64   // counts the writes to that ring
}

// last is the latest request with one result.
type last struct {
	client  atomic.Uint64 // the hash of its name
	at      atomic.Int64
	otherAt atomic.Int64 // the latest one of any other client
}

// Served records a request that has just ended. It counts from its start, because a watch that ends now says
// nothing about the present. The cluster must be a configured name.
func (r *Requests) Served(cluster, client string, took time.Duration) {
	c := r.of(cluster)
	c.served.record(client, c.offset(took))
}

// Failed is like [Requests.Served], for a request that has failed.
func (r *Requests) Failed(cluster, client string, took time.Duration) {
	c := r.of(cluster)
	at := c.offset(took)
	c.failed.record(client, at)
	c.failures[c.next.Add(1)%uint64(len(c.failures))].Store(at)
}

func (r *Requests) of(name string) *cluster {
	found, ok := r.clusters.Load(name)
	if !ok {
		found, _ = r.clusters.LoadOrStore(name, &cluster{epoch: time.Now().Add(-Window)})
	}
	return found.(*cluster)
}

func (c *cluster) offset(ago time.Duration) int64 { return int64(time.Since(c.epoch) - ago) }

var seed = maphash.MakeSeed()

func (l *last) record(name string, at int64) {
	client := maphash.String(seed, name) // storing the name would allocate
	sameClient := l.client.Load() == client
	switch newest := l.at.Load(); {
	case at >= newest && sameClient:
		l.at.Store(at)
	case at >= newest:
		l.otherAt.Store(newest)
		l.client.Store(client)
		l.at.Store(at)
	case !sameClient && at > l.otherAt.Load():
		l.otherAt.Store(at)
	}
}

// Ages says how long ago a cluster's latest requests began. An age is at least [Window] if there was no such request.
type Ages struct {
	Served       time.Duration
	Failed       time.Duration
	ThirdFailure time.Duration // the oldest of the latest three failures
	// These leave out the client of the latest failure.
	OthersServed, OthersFailed time.Duration
}

// Ages returns the ages of a cluster's latest requests.
func (r *Requests) Ages(cluster string) Ages {
	c := r.of(cluster)
	now := c.offset(0)
	age := func(at *atomic.Int64) time.Duration { return time.Duration(now - at.Load()) }
	a := Ages{
		Served: age(&c.served.at), OthersServed: age(&c.served.at),
		Failed: age(&c.failed.at), OthersFailed: age(&c.failed.otherAt),
	}
	if c.served.client.Load() == c.failed.client.Load() {
		a.OthersServed = age(&c.served.otherAt)
	}
	for i := range c.failures {
		a.ThirdFailure = max(a.ThirdFailure, age(&c.failures[i]))
	}
	return a
}
