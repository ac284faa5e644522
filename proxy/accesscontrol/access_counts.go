package accesscontrol

import (
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kuberelay/kuberelay/auth/limit"
	"github.com/kuberelay/kuberelay/internal/cred/revocable"
)

// Count has the counters of one client, or of one person of a client. It survives reloads.
type Count struct {
	Limiter *limit.Limiter
	Seen    Seen
	Surplus Surplus
	limits  limit.Config

	forgotten atomic.Bool // the count was dropped from Counts, where another may have replaced it
}

// Counts has the counters of all clients, by name. The zero value is ready to use, and is safe for
// concurrent use.
type Counts struct {
	mu      sync.Mutex
	byName  map[string]*Count // guarded by mu
	pruneAt int               // the size of byName at which forget is called; guarded by mu

	refusals refusalCounts
}

// Of returns the count of a client or person, and creates it with the given limits if necessary.
// The limits of an existing count change only through [Counts.Limit].
func (all *Counts) Of(name string, c limit.Config) *Count {
	all.mu.Lock()
	defer all.mu.Unlock()
	if known := all.byName[name]; known != nil {
		return known
	}
	if all.byName == nil {
		all.byName = make(map[string]*Count)
	}
	if len(all.byName) >= all.pruneAt {
		all.forget(time.Now())
		all.pruneAt = max(personsKept, 2*len(all.byName))
	}
	made := &Count{Limiter: limit.New(c), limits: c}
	all.byName[name] = made
	return made
}

// find returns the count of a client or person, or nil if there is none.
func (all *Counts) find(name string) *Count {
	all.mu.Lock()
	defer all.mu.Unlock()
	return all.byName[name]
}

// forget drops the counts of persons who are idle. The caller holds all.mu.
func (all *Counts) forget(now time.Time) {
	for name, known := range all.byName {
		if revocable.Name(name).IsPerson() && idle(&known.Seen, known.Limiter, now) {
			known.forgotten.Store(true)
			delete(all.byName, name)
		}
	}
}

// Limiters returns the limiters of all clients and persons, by name.
func (all *Counts) Limiters() map[string]*limit.Limiter {
	all.mu.Lock()
	defer all.mu.Unlock()
	limiters := make(map[string]*limit.Limiter, len(all.byName))
	for name, known := range all.byName {
		limiters[name] = known.Limiter
	}
	return limiters
}

// Flush writes the audit events that summarise the requests over each client's limits, and repeated refusals.
func (all *Counts) Flush() {
	all.refusals.flush()
	all.mu.Lock()
	known := slices.Collect(maps.Values(all.byName))
	all.mu.Unlock()
	for _, c := range known {
		c.Surplus.Flush()
	}
}

// Limit sets the limits of the configured clients, by name, and forgets all others.
func (all *Counts) Limit(limits map[string]limit.Config) {
	all.mu.Lock()
	defer all.mu.Unlock()
	for name, known := range all.byName {
		c, configured := limits[revocable.Name(name).Client()]
		switch {
		case !configured:
			delete(all.byName, name)
		case c != known.limits:
			known.Limiter.Set(c)
			known.limits = c
		}
	}
}
