package verify

import (
	"time"

	"github.com/kuberelay/kuberelay/health"
)

// The clients of kuberelay serve have credentials of their own, so they can be served while that of the health
// checks is refused or unavailable. If it works at no address, the addresses at which it has failed are probed
// without it, and a valid certificate and their levels verify them. Once it works again, they have to return the UID.

// failuresInARow is how often the credential must fail at one address.
const failuresInARow = 2

// CredentialResult is what a probe has shown of the health checks' credential.
type CredentialResult uint8

const (
	// CredentialUntested means that the probe has shown nothing, or that the credential must never be omitted.
	CredentialUntested CredentialResult = iota
	// CredentialAccepted means that the probe has passed authentication.
	CredentialAccepted
	// CredentialRefused means that the probe has got a 401.
	CredentialRefused
	// CredentialUnavailable means that the probe has got a response, but no credential could be obtained for it.
	CredentialUnavailable
	// CredentialOmitted means that the probe was sent without it, because of [Record.OmitsCredential].
	CredentialOmitted
)

// credentialState is what a [Record] knows about the credential at its address.
type credentialState struct {
	works    bool             // the address has accepted it and could be used, and it has not failed repeatedly since
	failure  CredentialResult // refused or unavailable; untested while failures is zero
	failures int              // in a row
	// conclusive is true if one of these failures cannot be explained by another cluster at the address.
	conclusive bool
	denied     bool // the address was not verified, and has refused the credential or withheld the UID
	byCA       bool // only the CA has verified the process that its open connections may lead to
}

// OmitsCredential returns why the address is to be probed without the credential, or false if it is not.
func (r *Record) OmitsCredential() (CredentialResult, bool) {
	r.tracker.mu.Lock()
	defer r.tracker.mu.Unlock()
	return r.credential.failure, r.omitsCredential()
}

func (r *Record) omitsCredential() bool {
	return r.tracker.credentialFails && r.credential.failures > 0
}

// ResumeCredential has the address probed with the credential again, which may work now.
func (r *Record) ResumeCredential(now time.Time) {
	r.tracker.mu.Lock()
	defer r.tracker.mu.Unlock()
	r.resumeCredential(now)
}

func (r *Record) resumeCredential(now time.Time) {
	r.credential.forgetFailures()
	r.credential.denied = false
	if r.credential.byCA {
		r.invalidate(now)
		r.verifiedUntil = time.Time{} // its open connections may lead to any cluster
	}
}

func (s *credentialState) forgetFailures() {
	s.failure = CredentialUntested
	s.failures = 0
	s.conclusive = false
}

// CredentialFails reports whether the credential works at no address.
func (t *Tracker) CredentialFails() bool {
	t.mu.Lock()
	defer t.mu.Unlock()
	return t.credentialFails
}

// verifiesByCA reports whether a valid certificate is enough for the check's address.
func (c *Check) verifiesByCA(a snapshot) bool {
	r := c.record
	unverifiable := r.tracker.credentialFails && c.response.noCredential
	inDoubt := a.state == Foreign || a.Unlisted || a.Retained || r.excluded() || r.removed()
	return unverifiable && c.probe.CAIdentifies && a.state != Verified && !inDoubt
}

// noteCredential records what the check has shown of the credential. a is the address before the check, and err says
// why it must not get requests. It reports whether the credential has worked in this check.
func (c *Check) noteCredential(a snapshot, err error, now time.Time) (worked bool) {
	r := c.record
	s := &r.credential
	state := r.state(now)
	switch result := c.probe.Credential; {
	case r.removed() || !c.probe.Regular:
	case c.probe.Kind == health.Certificate: // another server may have the address
		s.forgetFailures()
		s.works = false
	case result == CredentialRefused, result == CredentialUnavailable:
		s.failure = result
		s.failures++
		s.works = s.works && s.failures < failuresInARow
		s.conclusive = s.conclusive || result == CredentialUnavailable || r.tracker.speaksForCluster(a) || c.namesKnownLevel()
		s.denied = result == CredentialRefused && state != Verified && !c.namesKnownLevel()
	case result == CredentialAccepted:
		s.forgetFailures()
		s.denied = state != Verified && c.response.withholdsUID() && !c.namesKnownLevel()
		worked = err == nil && !c.response.noCredential
		// A server that cannot be verified just now, as without etcd, still accepts the credential.
		s.works = worked || s.works && state != Foreign && !c.response.noCredential
	case s.failures > 0 && c.probe.Code == 0: // its last response was no acceptance, and it may never send another
		s.works = false
	}
	return worked
}

// onCredentialWorked is called when the credential has worked at an address. It reports whether it had failed
// everywhere until now.
func (t *Tracker) onCredentialWorked(now time.Time) (recovered bool) {
	if !t.credentialFails {
		t.excludeDenied(now)
		return false
	}
	t.credentialFails = false
	for _, r := range t.records {
		r.resumeCredential(now)
	}
	return true
}

// checkCredential returns how the credential fails if it has just turned out to work nowhere.
func (t *Tracker) checkCredential() CredentialResult {
	if t.credentialFails {
		return CredentialUntested
	}
	failure := t.failureEverywhere()
	t.credentialFails = failure != CredentialUntested
	return failure
}

// speaksForCluster reports whether an address's refusal is the cluster's. Once the UID is known, an unverified
// address may refuse the credential because it belongs to another cluster.
func (t *Tracker) speaksForCluster(a snapshot) bool {
	definesCluster := t.uid == "" && (a.Primary || a.primariesFail)
	return a.state == Verified || definesCluster
}

// withholdsUID reports whether a server that is ready has denied the UID request.
func (resp response) withholdsUID() bool {
	return resp.ready && (resp.noCredential || resp.kind == forbidden || resp.kind == notKubernetes)
}

// failureEverywhere returns how the credential fails, or CredentialUntested if it may work at some address.
func (t *Tracker) failureEverywhere() (failure CredentialResult) {
	for _, r := range t.records {
		if r.address.Unprobed { // what it has shown is out of date
			continue
		}
		s := r.credential
		if s.works && !r.down {
			return CredentialUntested
		}
		if s.failures >= failuresInARow && s.conclusive && !r.excluded() {
			failure = s.failure
		}
	}
	return failure
}
