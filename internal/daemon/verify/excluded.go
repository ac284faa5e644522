package verify

import (
	"slices"
	"time"
)

// An address is "excluded" if it has returned another UID, or has denied a credential that another address has
// accepted afterwards. The CA alone never verifies it. That holds for all routes to the address, and the caller saves
// it for the next process. It ends when the address is verified with the credential.

// Exclude restores the result of an earlier [Tracker.Excluded].
func (t *Tracker) Exclude(hostPorts []string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, hostPort := range hostPorts {
		t.excluded[hostPort] = true
		t.excludedChanged = true // they may come from another origin
	}
}

// Excluded returns the sorted [Address.HostPort] of each current address that is excluded.
func (t *Tracker) Excluded() (hostPorts []string) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, r := range t.records {
		if r.excluded() {
			hostPorts = append(hostPorts, r.address.HostPort)
		}
	}
	slices.Sort(hostPorts)
	return slices.Compact(hostPorts)
}

func (r *Record) excluded() bool { return r.tracker.excluded[r.address.HostPort] }

func (r *Record) setExcluded(excluded bool) {
	if r.excluded() == excluded {
		return
	}
	r.tracker.excludedChanged = true
	if excluded {
		r.tracker.excluded[r.address.HostPort] = true
	} else {
		delete(r.tracker.excluded, r.address.HostPort)
	}
}

// excludeDenied is called when the credential has worked at some address.
func (t *Tracker) excludeDenied(now time.Time) {
	for _, r := range t.records {
		if r.credential.denied && r.state(now) != Verified {
			r.setExcluded(true)
		}
	}
}

// noteExclusion applies a finished check. It reports whether open work has to end, because it was sent to an
// address that only the CA had verified, and that is excluded now.
func (c *Check) noteExclusion(now time.Time) (abort bool) {
	r := c.record
	switch state := r.state(now); {
	case r.removed():
		return false
	case state == Foreign:
		r.setExcluded(true)
	case state == Verified && c.response.kind != noResponse:
		r.setExcluded(false)
		r.credential.byCA = false
	}
	abort = r.excluded() && r.credential.byCA
	if abort {
		r.credential.byCA = false
	}
	return abort
}
