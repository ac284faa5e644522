package verify

import (
	"slices"
	"time"
)

// An address is "excluded" if it has returned another UID, or has denied a credential that another address has
// accepted afterwards. The CA alone never verifies it. That holds for all routes to the address, and the caller saves
// it for the next process. It ends when the address is verified with the credential. A denial counts only if the address
// does not name the cluster's levels.

// exclusion is why an address is excluded. A higher value is stronger evidence.
type exclusion uint8

const (
	notExcluded exclusion = iota
	// deniedCredential leaves the address a fallback, because a server of this cluster may be misconfigured.
	deniedCredential
	// returnedOtherUID denies the address all requests.
	returnedOtherUID
)

// Exclusions are the excluded addresses, each as its [Address.HostPort].
type Exclusions struct {
	All     []string
	Foreign []string // those of All that have returned another UID
}

// Exclude restores the result of an earlier [Tracker.Excluded].
func (t *Tracker) Exclude(e Exclusions) {
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, hostPort := range e.All {
		why := deniedCredential
		if slices.Contains(e.Foreign, hostPort) {
			why = returnedOtherUID
		}
		t.excluded[hostPort] = max(t.excluded[hostPort], why)
		t.excludedChanged = true // they may come from another origin
	}
}

// Excluded returns the current addresses that are excluded, sorted.
func (t *Tracker) Excluded() Exclusions {
	t.mu.Lock()
	defer t.mu.Unlock()
	var all, foreign []string
	for _, r := range t.records {
		if r.excluded() {
			all = append(all, r.address.HostPort)
		}
		if r.exclusion() == returnedOtherUID {
			foreign = append(foreign, r.address.HostPort)
		}
	}
	slices.Sort(all)
	slices.Sort(foreign)
	return Exclusions{All: slices.Compact(all), Foreign: slices.Compact(foreign)}
}

// WasForeign reports whether the address is excluded for another UID, possibly since an earlier process, or has named
// other levels than a Verified address.
func (r *Record) WasForeign() bool {
	r.tracker.mu.Lock()
	defer r.tracker.mu.Unlock()
	return r.wasForeign()
}

func (r *Record) wasForeign() bool {
	return r.exclusion() == returnedOtherUID || r.levels.state == levelRefuted
}

func (r *Record) exclusion() exclusion { return r.tracker.excluded[r.address.HostPort] }

func (r *Record) excluded() bool { return r.exclusion() != notExcluded }

// exclude never replaces the reason with a weaker one.
func (r *Record) exclude(why exclusion) {
	if why > r.exclusion() {
		r.tracker.excluded[r.address.HostPort] = why
		r.tracker.excludedChanged = true
	}
}

func (r *Record) endExclusion() {
	if r.excluded() {
		delete(r.tracker.excluded, r.address.HostPort)
		r.tracker.excludedChanged = true
	}
}

// excludeDenied is called when the credential has worked at some address.
func (t *Tracker) excludeDenied(now time.Time) {
	for _, r := range t.records {
		if r.credential.denied && r.state(now) != Verified {
			r.exclude(deniedCredential)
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
		r.exclude(returnedOtherUID)
	case state == Verified && c.response.kind != noResponse:
		r.endExclusion()
		r.credential.byCA = false
	case r.exclusion() == deniedCredential && c.namesKnownLevel():
		r.endExclusion()
	}
	abort = r.excluded() && r.credential.byCA
	if abort {
		r.credential.byCA = false
	}
	return abort
}
