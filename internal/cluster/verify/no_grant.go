package verify

import (
	"errors"
	"net/http"
	"time"

	"github.com/kuberelay/kuberelay/health"
	"github.com/kuberelay/kuberelay/internal/cause"
	"github.com/kuberelay/kuberelay/internal/hosts"
)

// A host without a grant for the client does not say which cluster it serves, and responds to requests with 403.
// That is a refusal and no outage, so the client gets the 403 unless another host is known to be better.

// ErrNoGrant denies requests to such a host while another may have the grant.
var ErrNoGrant = errors.New("the host has no grant for this client")

// ErrPrimaryHasNoGrant denies requests to the other addresses while such a host is primary, and no UID is known.
var ErrPrimaryHasNoGrant = errors.New(cause.PrimaryNoGrant.Text())

// noteGrant records what a probe shows of the client's grant. The last report stands while probes fail.
func (r *Record) noteGrant(p Probe) {
	if p.Host == nil && p.Code != http.StatusOK {
		r.gone = p.Down && p.Kind != health.Local
		return
	}
	if r.noGrant && !hosts.NoGrant(p.Host) {
		r.verifiedUntil = time.Time{} // its open connections may now lead to any cluster
	}
	r.noGrant = hosts.NoGrant(p.Host)
	r.gone = false
}

// evaluateNoGrant is [Tracker.evaluate] for the report of a host without a grant.
func (t *Tracker) evaluateNoGrant(a snapshot) (verified bool, err error) {
	if !a.Primary && (a.exempt() || !t.identified()) {
		t.strictWrites = true // it may get requests without ever having shown its cluster
	}
	switch {
	case t.identified() && a.exempt():
		return false, nil
	case t.identified():
		return false, ErrNoGrant
	case a.Primary, a.primaryHasNoGrant, a.state == Verified, t.everyAddress((*Record).cannotServe):
		// There is no cluster to compare it with, and the client may have grants under /clusters/NAME.
		return true, nil
	}
	return false, ErrAwaitingPrimary
}

func (r *Record) cannotServe() bool { return r.noGrant || r.failing }

// noGrantAnywhere reports whether every address has last reported that it has no grant.
func (t *Tracker) noGrantAnywhere() bool {
	return len(t.records) > 0 && t.everyAddress(func(r *Record) bool { return r.noGrant })
}

// everyAddress leaves out the names whose IP addresses are probed in their place.
func (t *Tracker) everyAddress(holds func(*Record) bool) bool {
	for _, r := range t.records {
		if !r.address.Unprobed && !holds(r) {
			return false
		}
	}
	return true
}
