//go:build slow

package sim

import (
	"slices"
	"sync"
	"time"
)

// why is the reason for which a client must be refused.
type why uint8

const (
	revoked why = iota
	removed
	expired
)

// bars records which clients each relay must refuse, since when, and why.
type bars struct {
	mu      sync.Mutex
	since   map[bar]time.Duration // guarded by mu
	touched map[string]bool       // guarded by mu; clients about whom anything was ever decided
	foreign []bar                 // guarded by mu; lifted only at another relay, which may not have known of them
}

type bar struct {
	relay  int
	client string
	why    why
}

func (b *bars) set(relay int, client string, y why, at time.Duration) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.since[bar{relay, client, y}] = at
	b.touched[client] = true
}

// touch notes that a client may be refused from now on.
func (b *bars) touch(client string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.touched[client] = true
}

// lift ends a revocation at all relays, which learn of it one after the other.
func (b *bars) lift(relay int, client string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	for at := range b.since {
		if at.client == client && at.why == revoked {
			delete(b.since, at)
			b.foreign = append(b.foreign, at)
		}
	}
	b.foreign = slices.DeleteFunc(b.foreign, func(at bar) bool { return at == bar{relay, client, revoked} })
}

// disputed reports whether a client may or may not end up revoked: a lift yields to a
// revocation that its relay did not know of, as docs/gossip.md says.
func (b *bars) disputed(client string) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return slices.ContainsFunc(b.foreign, func(at bar) bool { return at.client == client })
}

// liftAt ends a bar at one relay.
func (b *bars) liftAt(relay int, client string, y why) {
	b.mu.Lock()
	defer b.mu.Unlock()
	delete(b.since, bar{relay, client, y})
}

// barred reports whether a relay must refuse a client at a time, and since when.
func (b *bars) barred(relay int, client string, at time.Duration) (since time.Duration, is bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	var all []time.Duration
	for y := revoked; y <= expired; y++ {
		if since, set := b.since[bar{relay, client, y}]; set && since < at {
			all = append(all, since)
		}
	}
	if len(all) == 0 {
		return 0, false
	}
	return slices.Min(all), true
}

// maybe reports whether a relay may refuse a client, as far as the checkers know.
func (b *bars) maybe(client string) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.touched[client]
}

// of returns when a bar was set.
func (b *bars) of(relay int, client string, y why) (since time.Duration, is bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	since, is = b.since[bar{relay, client, y}]
	return since, is
}
