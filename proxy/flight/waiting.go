package flight

import (
	"slices"
	"sync"
	"time"

	"github.com/kuberelay/kuberelay/proxy/upstream"
)

// Stalled returns the upstreams from which a request has been waiting for
// response headers for longer than the given time.
func (r *Registry[C]) Stalled(longer time.Duration) []*upstream.Upstream {
	var stalled []*upstream.Upstream
	before := time.Now().Add(-longer)
	for i := range r.shards {
		stalled = r.shards[i].waiting.appendUpstreams(stalled, before)
	}
	return stalled
}

// waitList holds the attempts that wait for response headers, the oldest first. Every busy cluster calls
// [Registry.Stalled] several times a second, so that call must not visit the other flights.
type waitList struct {
	mu          sync.Mutex // is taken last, and also guards the entries while they are in the list
	first, last *wait
}

// wait is a flight's entry in a [waitList].
type wait struct {
	prev, next *wait
	upstream   *upstream.Upstream
	since      time.Time
}

func (l *waitList) add(w *wait) {
	l.mu.Lock()
	defer l.mu.Unlock()
	w.prev = l.last
	w.next = nil
	for w.prev != nil && w.prev.since.After(w.since) { // a later attempt got the lock first
		w.next = w.prev
		w.prev = w.prev.prev
	}
	l.link(w.prev, w)
	l.link(w, w.next)
}

func (l *waitList) remove(w *wait) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.link(w.prev, w.next)
	w.prev = nil
	w.next = nil
}

// link makes two entries neighbours. nil stands for an end of the list.
func (l *waitList) link(prev, next *wait) {
	if prev == nil {
		l.first = next
	} else {
		prev.next = next
	}
	if next == nil {
		l.last = prev
	} else {
		next.prev = prev
	}
}

// appendUpstreams appends the upstreams of the attempts that began no later than before, unless all has them.
func (l *waitList) appendUpstreams(all []*upstream.Upstream, before time.Time) []*upstream.Upstream {
	l.mu.Lock()
	defer l.mu.Unlock()
	for w := l.first; w != nil && !w.since.After(before); w = w.next {
		if !slices.Contains(all, w.upstream) {
			all = append(all, w.upstream)
		}
	}
	return all
}

// joinWaitList adds the flight to its registry's list if it is waiting. The caller holds the flight's lock.
func (f *Flight[C]) joinWaitList() {
	if f.shard != nil && f.phase == waiting {
		f.shard.waiting.add(&f.wait)
	}
}

// leaveWaitList undoes joinWaitList. The caller holds the flight's lock, and has not changed the phase yet.
func (f *Flight[C]) leaveWaitList() {
	if f.shard != nil && f.phase == waiting {
		f.shard.waiting.remove(&f.wait)
	}
}
