package verify

import (
	"cmp"
	"errors"
	"fmt"
	"net/http"
	"time"

	"github.com/kuberelay/kuberelay/auth/source"
	"github.com/kuberelay/kuberelay/health"
	"github.com/kuberelay/kuberelay/internal/cause"
)

// response is what one check has found out about the cluster behind an address.
type response struct {
	kind                responseKind
	uid                 string          // set if kind is hasUID
	err                 error           // why there is no UID
	credential          source.Identity // the credential of the UID request
	noCredential        bool            // kuberelay has no credential that the address accepts
	generic, kubernetes bool            // see [health.IdentityError]
	hostReport          bool            // it is a host's report; a host reads the UID with its own credential
	cached              bool            // see [hosts.Report.UIDCached]
	listedHost          bool            // see [Probe.ListedHost]
	ready               bool            // the probe passed; otherwise a 403 means little, as a starting server forbids everything
}

type responseKind uint8

const (
	noResponse    responseKind = iota // the UID was not requested, or the request failed
	hasUID                            // the address returned a UID
	forbidden                         // the address does not let the credential read the UID
	notKubernetes                     // the response is neither an API server's nor a host's, such as a web page
	noGrant                           // the address is a host without a grant for the client
)

// ErrAwaitingPrimary denies requests to an address while there is no UID to compare it with, and a
// primary address may still return one.
var ErrAwaitingPrimary = errors.New(cause.AwaitsPrimary.Text())

// ErrOtherUID is wrapped by the error for an address that returns another cluster's UID.
var ErrOtherUID = errors.New("belongs to another cluster")

// ForeignError says why an address certainly does not belong to the cluster.
type ForeignError struct{ Err error }

func (e ForeignError) Error() string { return e.Err.Error() }
func (e ForeignError) Unwrap() error { return e.Err }

func otherUID(uid, want string) error {
	return ForeignError{fmt.Errorf("%w: the UID of its kube-system namespace is %s, not %s", ErrOtherUID, uid, want)}
}

// identified reports whether the cluster's UID is known, or known to be hidden.
func (t *Tracker) identified() bool { return t.uid != "" || t.hidden }

// undecided reports whether the cluster is not identified, or only by a server that may be starting.
func (t *Tracker) undecided() bool { return !t.identified() || !t.mayBeStartingSince.IsZero() }

// evaluate updates the cluster's UID from a response, and reports whether the response verifies the
// address. An error says why the address must not get requests.
func (t *Tracker) evaluate(resp response, a snapshot) (verified bool, err error) {
	if resp.kind == noGrant {
		return t.evaluateNoGrant(a)
	}
	if resp.kind == hasUID {
		err = t.learnUID(resp, a)
	} else {
		t.learnHidden(resp, a)
	}
	// An address that fails the UID request as the primary ones do is no worse than they are.
	failsAlike := a.primaryPasses && resp.kind == noResponse
	switch {
	case err != nil:
		return false, err
	case resp.kind == hasUID && resp.uid == t.uid:
		return true, nil
	case resp.kind == hasUID && t.uid != "":
		return false, otherUID(resp.uid, t.uid)
	case a.state == Foreign:
		return false, errors.New("has belonged to another cluster, and has not shown this one's UID since")
	case t.verifiesWithoutUID(resp, a):
		return true, nil
	case a.exempt():
		return false, nil
	case !t.identified() && a.primaryHasNoGrant && !a.Primary:
		return false, ErrPrimaryHasNoGrant
	case !t.identified() && (!a.primariesFail || failsAlike) && !a.Primary && !t.allowsTestServers():
		return false, ErrAwaitingPrimary
	case resp.kind == hasUID:
		resp.err = errors.New("the kubeconfig's server has not returned a cluster UID to compare this server's with")
	}
	return false, fmt.Errorf("not verified to belong to the cluster: %w", resp.err)
}

var errRetained = errors.New("the cluster no longer lists it, and it has not returned the cluster's UID since")

// evaluateRetained is like evaluate for a Retained address. That address may have been reassigned, so it
// can only confirm a UID that is known or saved.
func (t *Tracker) evaluateRetained(resp response, a snapshot, lastResort bool) (verified bool, err error) {
	switch uid := cmp.Or(t.uid, t.savedUID); {
	case uid == "":
		uidVisible := resp.kind == hasUID && !t.hidden
		plausible := resp.kind == forbidden || uidVisible
		unchanged := resp.kind == noResponse && sameProcess(resp, a)
		verified = lastResort && (plausible || unchanged)
	case resp.kind != hasUID:
		verified = resp.kind != notKubernetes && sameProcess(resp, a)
	case resp.uid != uid:
		return false, otherUID(resp.uid, uid)
	default:
		return t.evaluate(resp, a)
	}
	if !verified {
		return false, errRetained
	}
	return true, nil
}

// verifiesWithoutUID reports whether a response that has no UID verifies the address nevertheless.
func (t *Tracker) verifiesWithoutUID(resp response, a snapshot) bool {
	// An API server that the user has listed beside hosts sends no report, and the client may not read the UID itself.
	listedServer := resp.listedHost && !resp.hostReport && (t.identified() || a.primariesFail)
	if resp.kind == forbidden {
		return t.hidden || listedServer || sameProcess(resp, a)
	}
	return resp.kind == noResponse && sameProcess(resp, a)
}

// sameProcess reports whether a response comes from an API server process that is already verified.
// That never holds for a host, because a reload can change a host's cluster.
func sameProcess(resp response, a snapshot) bool { return a.state == Verified && !resp.hostReport }

// definesUID reports whether the address is the first primary one to respond.
func (t *Tracker) definesUID(a snapshot) bool { return a.Primary && (!t.identified() || t.provisional) }

// replacesPrimary reports whether the address may identify the cluster, because no primary one can.
func (t *Tracker) replacesPrimary(a snapshot) bool {
	mayBeStale := a.Discovered && t.urlChanged && t.savedUID == ""
	return t.undecided() && a.primariesFail && !mayBeStale
}

// learnUID takes the cluster's UID from a response, if the address may define it.
func (t *Tracker) learnUID(resp response, a snapshot) error {
	switch {
	case t.definesUID(a), a.sole, a.Primary && t.uid == "":
		t.setUID(resp.uid, resp.cached)
	case t.replacesPrimary(a) && t.savedUID != "" && resp.uid != t.savedUID:
		return otherUID(resp.uid, t.savedUID)
	case t.replacesPrimary(a):
		t.setUID(resp.uid, t.savedUID == "" || a.primaryPasses) // a primary address that runs may lead to a new cluster
	case t.hidden && t.uid == "" && (resp.hostReport || a.state == Verified):
		// The UID can be read at this address, although it is hidden at the others.
		t.uid = resp.uid
		t.provisional = true
	case resp.uid == t.uid && (a.Primary || sameProcess(resp, a)):
		t.hidden = false // the credential has regained its permission
	}
	return nil
}

// learnHidden concludes from a response without a UID that the UID is hidden, if the address may
// decide that.
func (t *Tracker) learnHidden(resp response, a snapshot) {
	// A primary address may be a gateway that forbids requests with an error page of its own.
	gateway := resp.kind == notKubernetes && a.Primary && (!resp.generic || !a.NamedAgain)
	hides := resp.ready && (resp.kind == forbidden || gateway)
	decidesForPrimary := t.replacesPrimary(a) && t.savedUID == ""
	mayDecide := t.definesUID(a) || decidesForPrimary
	newCredential := t.readWith != source.Identity{} && resp.credential != t.readWith
	switch {
	case hides && !t.hidden && mayDecide:
		t.setUID("", !a.Primary)
	case resp.kind != forbidden || resp.hostReport:
		return
	case resp.ready && a.state == Verified && !resp.listedHost:
		t.hidden = true // the credential has lost its permission
	case a.exempt() && newCredential:
		// The user has logged in with fewer permissions. Continue as a new process would.
		t.hidden = t.hidden || resp.ready
		t.firstServer = ""
		t.strictWrites = false
	}
}

// setUID identifies the cluster. An empty uid means that the UID is hidden.
func (t *Tracker) setUID(uid string, provisional bool) {
	if last := cmp.Or(t.uid, t.savedUID); uid != "" && last != "" && uid != last {
		t.levels = clusterLevels{}
	}
	if !t.identified() || t.uid != uid {
		t.epoch++
		t.firstServer = ""
		t.strictWrites = false
	}
	t.uid = uid
	t.hidden = uid == ""
	t.provisional = provisional
	t.mayBeStartingSince = time.Time{}
}

// startupGrace is for how long an API server may forbid everything while it starts.
const startupGrace = 30 * time.Second

// noteStartup keeps a hidden UID undecided while the probes are forbidden too, for up to startupGrace. Otherwise
// a server that crashes while it starts would exclude all others. newlyHidden is true if this check has hidden it.
func (t *Tracker) noteStartup(p Probe, newlyHidden bool, now time.Time) {
	switch {
	case !p.Regular || p.Kind != health.Pass:
	case p.Code == http.StatusForbidden && newlyHidden:
		t.mayBeStartingSince = now
	case p.Code/100 == 2, now.Sub(t.mayBeStartingSince) >= startupGrace:
		t.mayBeStartingSince = time.Time{}
	}
}
