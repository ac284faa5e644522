package identify

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/kuberelay/kuberelay/internal/run/guard"
)

// nameCache resolves the configured names of users or groups to IDs. It is safe for
// concurrent use.
type nameCache struct {
	kind   string // uid or gid
	find   func(ctx context.Context, name string) (account, error)
	nameOf func(ctx context.Context, id uint32) string // "" if unknown
	// findBatch is a cheaper find for many names, which may leave out any of them. It may be nil.
	findBatch func(ctx context.Context, names []string) map[string]account
	// inUse reports whether a caller with the ID is still served from a stale lookup. The name must not
	// expire before that lookup does, or the caller would match a later client in the configuration.
	inUse func(id uint32) bool

	mu      sync.Mutex
	known   map[string]resolution // guarded by mu
	byID    map[uint32][]string   // the resolved names, sorted; guarded by mu
	changes uint64                // how often byID has changed; guarded by mu
}

// resolution is the result of the last lookups of a name.
type resolution struct {
	account
	asked    time.Time // when the last lookup began
	notFound time.Time // when the last lookup with the result "not found" began
	seen     time.Time // the last time that the system knew the name; zero if the name is unresolved
	err      error     // why the name is unresolved
	expired  *account  // what an unresolved name last referred to, if an outage may hide it; otherwise nil
}

// failed reports whether a lookup has left the name unresolved, or has not found it since it was last seen.
func (r resolution) failed() bool {
	return !r.asked.IsZero() && (r.err != nil || !r.notFound.IsZero())
}

var errNotLookedUp = errors.New("not looked up yet")

// get returns the cached resolution of a name. It starts no lookup.
func (c *nameCache) get(name string) resolution {
	c.mu.Lock()
	defer c.mu.Unlock()
	r, found := c.known[name]
	if !found {
		r.err = errNotLookedUp
	}
	return r
}

// namesOf returns the configured names that have one of the IDs.
func (c *nameCache) namesOf(ids ...uint32) (names []string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for _, id := range ids {
		names = append(names, c.byID[id]...)
	}
	return names
}

// lastNamesOf is like namesOf, and includes the names that had one of the IDs until they expired.
func (c *nameCache) lastNamesOf(ids []uint32) []string {
	names := c.namesOf(ids...)
	c.mu.Lock()
	defer c.mu.Unlock()
	for name, r := range c.known {
		if r.expired != nil && slices.Contains(ids, r.expired.id) {
			names = append(names, name)
		}
	}
	return names
}

// all returns the names that have been looked up.
func (c *nameCache) all() []string {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Collect(maps.Keys(c.known))
}

func (c *nameCache) version() uint64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.changes
}

// refresh looks up the names, for at most batchTimeout and lookupTimeout together.
func (c *nameCache) refresh(ctx context.Context, names []string) {
	asked := time.Now()
	c.store(names, c.lookAll(ctx, names), asked)
}

// store saves the results of the lookups of names that began at asked.
func (c *nameCache) store(names []string, found []resolution, asked time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	for i, name := range names {
		if !asked.Before(c.known[name].asked) { // otherwise a later lookup has finished first
			found[i].asked = asked
			c.known[name] = found[i]
		}
	}
	byID := make(map[uint32][]string)
	for _, name := range slices.Sorted(maps.Keys(c.known)) {
		if r := c.known[name]; r.err == nil {
			byID[r.id] = append(byID[r.id], name)
		}
	}
	if !maps.EqualFunc(byID, c.byID, slices.Equal) {
		c.byID = byID
		c.changes++
	}
}

// lookAll returns a resolution for each name. Only a name's own lookup can make it unresolved.
func (c *nameCache) lookAll(ctx context.Context, names []string) []resolution {
	batched := c.findInBatches(ctx, names)
	found := unfinishedLookups(len(names))
	var left []int // indexes of names
	for i, name := range names {
		if a, ok := batched[name]; ok {
			found[i] = resolution{account: a, seen: time.Now()}
			continue
		}
		left = append(left, i)
	}
	ctx, cancel := context.WithTimeout(ctx, lookupTimeout)
	defer cancel()
	inParallel(len(left), func(n int) {
		i := left[n]
		start := time.Now()
		a, err := c.find(ctx, names[i])
		found[i] = c.resolve(ctx, names[i], start, a, err)
	})
	return found
}

// unfinishedLookups returns the results that count for lookups that panic.
func unfinishedLookups(n int) []resolution {
	return slices.Repeat([]resolution{{err: guard.ErrPanicked}}, n)
}

// resolve returns a name's resolution after a lookup that began at start. If that has failed, the name keeps its ID
// for staleLookupTTL, unless the ID now belongs to another name, or the name was a local group's.
func (c *nameCache) resolve(ctx context.Context, name string, start time.Time, a account, err error) resolution {
	if err == nil {
		return resolution{account: a, seen: time.Now()}
	}
	last := c.get(name)
	if isNotFound(err) {
		last.notFound = start
	}
	unresolved := resolution{notFound: last.notFound, err: err, expired: last.expired}
	if last.err != nil || last.local {
		return unresolved
	}
	if time.Since(last.seen) > staleLookupTTL && !c.inUse(last.id) {
		unresolved.expired = &last.account
		return unresolved
	}
	if other := c.nameOf(ctx, last.id); other != "" && !strings.EqualFold(other, last.name) {
		unresolved.err = fmt.Errorf("%w, and the %s now belongs to %s", err, c.kind, other)
		return unresolved
	}
	return last
}

// forget drops the cached names that are not among the given ones. A name that was looked up recently
// stays: it may be in a configuration that is about to take effect.
func (c *nameCache) forget(names []string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	maps.DeleteFunc(c.known, func(name string, r resolution) bool {
		return time.Since(r.asked) > staleLookupTTL && !slices.Contains(names, name)
	})
}
