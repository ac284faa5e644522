package verify

import (
	"errors"
	"net"
	"time"

	"github.com/kuberelay/kuberelay/health"
	"github.com/kuberelay/kuberelay/internal/hosts"
)

// Decision tells the caller what to do with a connection or a write.
type Decision uint8

const (
	// Deny means that the address must not be used. An error says why.
	Deny Decision = iota
	// Allow means that the address may be used.
	Allow
	// Wait means that the caller asks again after [Tracker.Changed].
	Wait
	// StartCheck means that the caller starts a check of the address, and then waits as for Wait.
	StartCheck
	// CheckLater means that the latest check is older than a write's connection, and would otherwise have allowed
	// the write. The caller asks again when the next check may start.
	CheckLater
)

// Dial is one connection that waits for a decision. The caller keeps the exported fields up to date.
type Dial struct {
	PrimaryUsable bool // some primary address is neither drained nor Foreign
	Unresponsive  bool // the address's probes time out

	probe int // the number of the first probe that begins after the first call of MayDial
}

// MayDial decides whether a new connection to the address may be used. An address that is neither
// Verified nor exempt needs a probe that begins after the first call, unless waiting for one is useless.
func (r *Record) MayDial(d *Dial, now time.Time) (Decision, error) {
	r.tracker.mu.Lock()
	defer r.tracker.mu.Unlock()
	switch a := r.snapshot(now); {
	case r.state(now) == Verified, a.exempt():
		return Allow, nil
	case r.removed():
		return Deny, net.ErrClosed
	case a.Unprobed:
		return Deny, errors.New("not tried by name while another address is verified to belong to the cluster")
	case a.Unlisted:
		return Deny, errors.New("is not verified to belong to the cluster, and the server's name no longer has it")
	case a.Retained:
		return Deny, errRetained
	case a.Discovered && !a.otherVerified && !a.primariesFail && d.PrimaryUsable:
		return Deny, errors.New("is not verified to belong to the cluster, and the kubeconfig's server needs no verification")
	case a.otherVerified && d.Unresponsive:
		return Deny, errors.New("is not verified to belong to the cluster, and its probes time out")
	case d.probe == 0:
		d.probe = r.probesBegun + 1
	case r.lastProbe < d.probe, errors.Is(r.lastErr, ErrAwaitingPrimary):
		return Wait, nil
	case r.lastErr != nil:
		return Deny, r.lastErr
	}
	// This is the first call, or the probe succeeded and the verification has already ended again.
	return StartCheck, nil
}

// writeCheckInterval is the minimum time between two checks that writes start at one address.
const writeCheckInterval = 500 * time.Millisecond

// writeCheck is a check that a write has started, because probes may be rare or get no response. All
// writes that wait for the address share it.
type writeCheck struct {
	running bool
	began   time.Time
	next    time.Time // when the next one may start
	failure health.IdentityError
	err     error
}

// Covers reports whether a write may use a connection that was opened at the given time, without a
// further check. A connection that is older than the end of a verification leads to the verified process.
func (r *Record) Covers(opened time.Time) bool {
	r.tracker.mu.Lock()
	defer r.tracker.mu.Unlock()
	return r.covers(opened)
}

func (r *Record) covers(opened time.Time) bool {
	return !r.tracker.strictWrites || r.state(opened) == Verified
}

// MayWrite decides whether a write may use a connection that was opened at the given time. After
// StartCheck, the caller must call [Record.EndWriteCheck]. With Deny and CheckLater, retryAt is when
// another check may have a better result, or zero if it would have the same.
func (r *Record) MayWrite(opened, now time.Time) (d Decision, retryAt time.Time, err error) {
	r.tracker.mu.Lock()
	defer r.tracker.mu.Unlock()
	last := r.writeCheck
	// An API server whose authorizer is down responds with 5xx, and may still serve the client.
	mayServe := last.failure.ServerError && r.state(now) != Foreign
	switch {
	case r.covers(opened):
		return Allow, time.Time{}, nil
	case last.running:
		return Wait, time.Time{}, nil
	case !now.Before(last.next):
		r.writeCheck = writeCheck{running: true, began: now}
		return StartCheck, time.Time{}, nil
	case mayServe && !last.began.Before(opened):
		return Allow, time.Time{}, nil
	case mayServe && last.failure.RetryAfter == 0:
		return CheckLater, last.next, last.err
	case errors.Is(last.err, ErrNoGrant) && r.tracker.identified() && r.tracker.noGrantAnywhere():
		return Deny, time.Time{}, hosts.ErrNoGrantAnywhere
	case last.failure.Withheld, last.failure.Unauthenticated, errors.As(last.err, new(ForeignError)):
		return Deny, time.Time{}, last.err
	default:
		return Deny, last.next, last.err
	}
}

// EndWriteCheck ends the check that [Record.MayWrite] has asked for. failure is that of the UID request,
// and err is the reason to give to writes that are denied.
func (r *Record) EndWriteCheck(failure health.IdentityError, err error, now time.Time) {
	r.tracker.mu.Lock()
	defer r.tracker.mu.Unlock()
	next := now.Add(max(writeCheckInterval, failure.RetryAfter))
	r.writeCheck = writeCheck{began: r.writeCheck.began, next: next, failure: failure, err: err}
	r.tracker.notify()
}
