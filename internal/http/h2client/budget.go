package h2client

import (
	"cmp"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

const (
	// processBytes bounds the unread bytes of all streams in the process. The garbage collector may double
	// it, and the result has to fit well into the GOMEMLIMIT of the systemd unit.
	processBytes = 256 << 20
	// chargeUnit is what a queue's size is rounded down to, so that a usual event takes no global lock.
	chargeUnit = 4 << 10
)

// usage is a part of the budget, in bytes.
type usage struct {
	buffered int // what waits for readers
	reserved int // the windows of active streams
}

// budget bounds the memory of streams. Half of its limit can be reserved, and a quarter by one client.
// It is safe for concurrent use. A caller holds the connection's mutex of the stream that it passes.
type budget struct {
	mu       sync.Mutex // guards the rest; taken after a connection's mutex
	total    usage
	byClient map[string]usage  // has no zero values
	backlogs map[*Body]backlog // the streams that are charged for buffered bytes
}

// backlog is what the budget knows of a stream's queue. bytes is 0 from the moment at which the stream
// is chosen for eviction.
type backlog struct {
	bytes    int
	lastRead time.Time
}

var processBudget = budget{byClient: make(map[string]usage), backlogs: make(map[*Body]backlog)}

// MemoryBound replaces processBytes unless it is zero. Tests set it, to reach the bound with few bytes.
var MemoryBound atomic.Int64

func (*budget) limit() int { return cmp.Or(int(MemoryBound.Load()), processBytes) }

func (m *budget) clientLimit() int { return m.limit() / 4 }

// readStreamShare is how much of the free bytes a stream may reserve while it is being read. Streams
// that compete end up with equal windows, and leave as much for a further one.
func readStreamShare(free int) int { return free / 2 }

// newStreamShare is readStreamShare for a new stream. Most of those stay short, so they leave room.
func newStreamShare(free int) int {
	const plenty = 128 * quietWindow
	return max(free-plenty, free/(plenty/quietWindow))
}

// reserve returns the window that a stream may have, up to wanted, and makes that its reservation. Of a
// larger reservation, up to inUse bytes remain.
func (m *budget) reserve(b *Body, wanted, inUse int, share func(free int) int) (size int) {
	m.mu.Lock()
	defer m.mu.Unlock()
	w := &b.window
	had := w.usage.reserved
	size = min(wanted, share(had+min(m.limit()/2-m.total.reserved, m.clientLimit()-m.byClient[w.client].reserved)))
	w.usage.reserved = max(size, min(had, inUse))
	m.add(w.client, usage{reserved: w.usage.reserved - had})
	return size
}

// charge sets how many bytes wait for a stream's reader. If that exceeds the limit, it returns funcs
// that evict streams. The caller has to call them without a lock held.
func (m *budget) charge(b *Body, buffered int) (evictions []func()) {
	m.mu.Lock()
	defer m.mu.Unlock()
	w := &b.window
	w.usage.buffered = buffered
	old, known := m.backlogs[b]
	switch {
	case buffered == 0:
		delete(m.backlogs, b)
	case known && old.bytes == 0: // its eviction is under way
		return nil
	default:
		m.backlogs[b] = backlog{buffered, w.lastRead}
	}
	m.add(w.client, usage{buffered: buffered - old.bytes})
	if m.total.buffered <= m.limit() {
		return nil
	}
	for _, victim := range m.evictionOrder() {
		m.add(victim.body.window.client, usage{buffered: -victim.bytes})
		m.backlogs[victim.body] = backlog{}
		// Free a little more than needed, so that the streams are not sorted for each frame.
		evictions = append(evictions, victim.body.evict)
		if m.total.buffered <= m.limit()-m.limit()/32 {
			break
		}
	}
	return evictions
}

// candidate is a stream that could be evicted.
type candidate struct {
	backlog
	body                          *Body
	stalled, overShare, resumable bool
}

// evictionOrder returns the streams whose eviction frees memory, the most expendable first. mu is held.
func (m *budget) evictionOrder() []candidate {
	all := make([]candidate, 0, len(m.backlogs))
	now := time.Now()
	for b, l := range m.backlogs {
		if l.bytes > 0 {
			all = append(all, candidate{
				backlog: l, body: b, stalled: now.Sub(l.lastRead) >= stallAfter,
				overShare: m.byClient[b.window.client].buffered > m.clientLimit(), resumable: b.resumable.Load(),
			})
		}
	}
	slices.SortFunc(all, func(a, b candidate) int {
		return cmp.Or(
			trueFirst(a.stalled && !a.body.short, b.stalled && !b.body.short),
			trueFirst(a.overShare, b.overShare),
			trueFirst(!a.body.short, !b.body.short), // neither kuberelay nor a client can resume a short response
			trueFirst(a.resumable, b.resumable),
			a.lastRead.Compare(b.lastRead),
		)
	})
	return all
}

func trueFirst(a, b bool) int {
	switch {
	case a == b:
		return 0
	case a:
		return -1
	}
	return 1
}

// add changes a client's usage and the total. mu is held.
func (m *budget) add(client string, change usage) {
	m.total = m.total.plus(change)
	if own := m.byClient[client].plus(change); own == (usage{}) {
		delete(m.byClient, client)
	} else {
		m.byClient[client] = own
	}
}

func (u usage) plus(v usage) usage { return usage{u.buffered + v.buffered, u.reserved + v.reserved} }
