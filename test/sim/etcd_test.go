//go:build slow

package sim

import (
	"slices"
	"sort"
	"sync"
	"sync/atomic"
	"time"
)

// etcd is the storage that the API servers share: a log of all creates. The n-th has the resource version n.
type etcd struct {
	*world
	slow, unavailable, throttling atomic.Bool // faults that affect all API servers

	mu      sync.Mutex
	created []string        // guarded by mu; names
	at      []time.Duration // guarded by mu; when each was created
	times   map[string]int  // guarded by mu; how often each was created
	changed chan struct{}   // guarded by mu; closed at each create
}

func newEtcd(w *world) *etcd {
	return &etcd{world: w, times: map[string]int{}, changed: make(chan struct{})}
}

// create adds an object even if it exists, so that the checkers can find duplicate writes.
func (e *etcd) create(name string) (version int) {
	e.mu.Lock()
	defer e.mu.Unlock()
	e.created, e.at = append(e.created, name), append(e.at, e.now())
	e.times[name]++
	close(e.changed)
	e.changed = make(chan struct{})
	return len(e.created)
}

// count returns how often an object was created.
func (e *etcd) count(name string) int {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.times[name]
}

// hadAt reports whether an object had been created by a time.
func (e *etcd) hadAt(name string, t time.Duration) bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	i := slices.Index(e.created, name)
	return i >= 0 && e.at[i] <= t
}

// since returns what was created after a version, and a channel that is closed when
// there is more.
func (e *etcd) since(version int) (names []string, more <-chan struct{}) {
	e.mu.Lock()
	defer e.mu.Unlock()
	return e.created[min(version, len(e.created)):], e.changed
}

// versionAt is the resource version of a time.
func (e *etcd) versionAt(t time.Duration) int {
	e.mu.Lock()
	defer e.mu.Unlock()
	return sort.Search(len(e.at), func(i int) bool { return e.at[i] > t })
}
