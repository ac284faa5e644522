package accesscontrol

import (
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/kuberelay/kuberelay/audit"
	"github.com/kuberelay/kuberelay/proxy/localreply"
)

// This file keeps a refused client that retries in a loop from filling the audit log's disk, which would
// block everybody's writes. No rate limit applies to a caller who is unknown or revoked.

const (
	// separateRefusals is how many refusals of one source get their own event.
	separateRefusals = 100
	// refusalsResetAfter is how long a source must pause to get separate events again. Bursts with such
	// pauses cause no more events than a steady loop.
	refusalsResetAfter = separateRefusals * surplusPeriod
	// maxRefusalSources bounds the memory.
	maxRefusalSources = 4096
)

// refusalSource is what refusals must have in common to share an event, so that one caller's loop hides nobody
// else. It has nothing that a caller can vary freely, such as a path or a header. Different addresses never
// share an event, because that could hide the guessing of tokens.
type refusalSource struct {
	listener string
	address  string
	uid      uint32 // tells local users apart, who have the same address or none
	uidKnown bool
	client   string
	authID   string
	reason   string
	cause    string
}

// refusalCount counts the refusals of one source.
type refusalCount struct {
	separate int       // how many got their own event; guarded by refusalCounts.mu
	last     time.Time // guarded by refusalCounts.mu
	surplus  Surplus
}

// refusalCounts counts the refusals to which no rate limit applies. The zero value is ready to use.
type refusalCounts struct {
	mu       sync.Mutex
	bySource map[refusalSource]*refusalCount // guarded by mu
}

// CountRefusals makes repeated refusals share audit events, which [Counts.Flush] also writes. Call it before a is
// published.
func (a *Access) CountRefusals(counts *Counts) { a.refusals = &counts.refusals }

// auditRefusal writes the event of a refused request, or counts the request for a shared event.
func (in *incoming) auditRefusal(reason string, a localreply.Status) {
	if counts := in.access.refusals; counts != nil && !in.charged {
		surplus, evicted := counts.add(in.refusalSource(reason, a), time.Now())
		if evicted != nil {
			evicted.Flush()
		}
		if surplus != nil {
			in.auditSurplus(surplus, a)
			return
		}
	}
	in.audit(a)
}

// auditSurplus counts a refused request for a shared event. It returns how many requests share that event so far.
func (in *incoming) auditSurplus(s *Surplus, a localreply.Status) int {
	shared := in.listener.Shared
	return s.add(func() audit.Event { return in.event(a) }, func(e *audit.Event) {
		_ = shared.Access.Load().Audit.Write(e) // the log counts and reports errors itself
	})
}

func (in *incoming) refusalSource(reason string, a localreply.Status) refusalSource {
	s := refusalSource{listener: in.listener.Name, address: peerIP(in.r), reason: reason, cause: string(a.Cause)}
	if in.peer != nil && in.peer.UIDKnown {
		s.uid = in.peer.UID
		s.uidKnown = true
	}
	if in.identity != nil {
		s.client = in.identity.Name()
		s.authID = in.identity.ID()
	}
	return s
}

// add counts a refusal. surplus is nil if the refusal gets its own event. If another source had to make room,
// the caller flushes evicted.
func (all *refusalCounts) add(source refusalSource, now time.Time) (surplus, evicted *Surplus) {
	all.mu.Lock()
	defer all.mu.Unlock()
	if all.bySource == nil {
		all.bySource = make(map[refusalSource]*refusalCount)
	}
	count := all.bySource[source]
	if count == nil {
		evicted = all.makeRoom()
		count = new(refusalCount)
		all.bySource[source] = count
	}
	if now.Sub(count.last) >= refusalsResetAfter {
		count.separate = 0
	}
	count.last = now
	if count.separate < separateRefusals {
		count.separate++
		return nil, evicted
	}
	return &count.surplus, evicted
}

// makeRoom evicts a random source if the map is full. That source only gets separate events again, whereas one
// count for all further sources would hide their addresses. The caller holds all.mu.
func (all *refusalCounts) makeRoom() (evicted *Surplus) {
	if len(all.bySource) >= maxRefusalSources {
		for source, count := range all.bySource {
			delete(all.bySource, source)
			return &count.surplus
		}
	}
	return nil
}

// flush writes the pending events.
func (all *refusalCounts) flush() {
	all.mu.Lock()
	counts := slices.Collect(maps.Values(all.bySource))
	all.mu.Unlock()
	for _, count := range counts {
		count.surplus.Flush()
	}
}
