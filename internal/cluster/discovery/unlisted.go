package discovery

import (
	"slices"
	"time"
)

// A cluster stops listing an API server that has stopped or crashed. Such a server is retained as a
// member, so that it shows in the status and the metrics, and can take over after a restart.

const (
	// retention is how long an unlisted server is retained.
	retention = 24 * time.Hour
	// replacementWindow is how long a new server may be listed before the one that it replaces leaves. The cache
	// does not record which servers are new. So if kuberelay restarts between the two events, it misses the
	// replacement, and retains the old server.
	replacementWindow = time.Hour
	// maxUnlisted limits the retained servers, and maxSeen the addresses that are known not to be new.
	// The oldest ones are dropped first.
	maxUnlisted = 16
	maxSeen     = 256
)

// listChange records when an address has left or joined the cluster's list.
type listChange struct {
	address string
	at      time.Time
}

func addressesOf(changes []listChange) (addresses []string) {
	for _, c := range changes {
		addresses = append(addresses, c.address)
	}
	return addresses
}

// listHistory tells a replaced server from a failed one, by the addresses that earlier lookups returned.
type listHistory struct {
	seen  []string     // empty before the first lookup; the most recently listed come last
	added []listChange // new addresses that have replaced no server yet
}

// advance records a lookup that has returned listed, and returns the unlisted servers to retain.
//
// A server that leaves the list is retained only if it has worked. Each new address replaces one unlisted
// server, which is then dropped: one that has left already, or one that leaves within [replacementWindow]. A
// replaced server that returns counts as a new address.
func (h *listHistory) advance(before ServerList, listed []string, worked func(string) bool, now time.Time) []listChange {
	isListed := func(address string) bool { return slices.Contains(listed, address) }
	first := len(h.seen) == 0
	known := slices.Concat(h.seen, before.Addresses, addressesOf(before.unlisted))
	h.added = slices.DeleteFunc(h.added, func(c listChange) bool {
		return !isListed(c.address) || now.Sub(c.at) > replacementWindow
	})
	for _, address := range listed {
		if !slices.Contains(known, address) {
			h.added = append(h.added, listChange{address, now})
		}
	}
	if first {
		h.seen = known
	}
	h.seen = lastN(append(slices.DeleteFunc(h.seen, isListed), listed...), maxSeen)

	takeReplacement := func(replaced string) (ok bool) {
		if ok = len(h.added) > 0; ok {
			h.added = h.added[1:]
			// The address is free now, so the next server that has it is a new one.
			h.seen = slices.DeleteFunc(h.seen, func(address string) bool { return address == replaced })
		}
		return ok
	}
	var left, earlier []listChange
	for _, address := range before.Addresses {
		if !isListed(address) && !takeReplacement(address) && worked(address) {
			left = append(left, listChange{address, now})
		}
	}
	for _, c := range before.unlisted {
		if !isListed(c.address) && !c.expired(now) && !takeReplacement(c.address) {
			earlier = append(earlier, c)
		}
	}
	if first { // these may have been listed for years, so they replace only servers from the cache
		h.added = nil
	}
	return lastN(append(earlier, left...), maxUnlisted)
}

func (c listChange) expired(now time.Time) bool { return now.Sub(c.at) >= retention }

func lastN[T any](s []T, n int) []T { return s[max(0, len(s)-n):] }

// DropUnlisted stops retaining a server that the cluster no longer lists. It ignores other addresses.
func (d *Finder) DropUnlisted(address string) {
	d.dropUnlisted(func(s listChange) bool { return s.address == address })
}

func (d *Finder) dropUnlisted(matches func(listChange) bool) {
	d.mu.Lock()
	list := d.Found()
	found := slices.ContainsFunc(list.unlisted, matches)
	if found {
		list.unlisted = slices.DeleteFunc(slices.Clone(list.unlisted), matches)
		d.store(list)
	}
	d.mu.Unlock()
	if found {
		d.cluster.OnDropped()
	}
}
