package verify

import "time"

// State is the result of an address's verification.
type State uint8

const (
	// Unverified means that it is not known which cluster the process at the address belongs to.
	Unverified State = iota
	// Verified means that the process at the address belongs to the cluster.
	Verified
	// Foreign means that the last UID that the address returned was another cluster's.
	Foreign
)

// validFor is how long an address stays Verified without a check. By then the probes' idle connection
// is closed, so nothing would reveal a new process at the address.
const validFor = 30 * time.Second

// Record is what a [Tracker] knows about one address. Callers hold the record and not its key, so that
// a late response from a removed address cannot affect a new record with the same key.
type Record struct {
	tracker *Tracker
	key     string
	address Address
	down    bool // the health checks consider the address DOWN

	// These three determine the [State].
	verifiedUntil time.Time // when the latest verification ends, or has ended
	foreign       bool
	epoch         int // the tracker's epoch when the other two were set

	invalidations int   // counts the calls of invalidate
	probesBegun   int   // counts the calls of BeginProbe
	lastProbe     int   // the number of the latest probe that has finished
	lastErr       error // why that probe denied the address requests
	failing       bool  // the latest regular probe has failed
	unanswered    bool  // it has got no response, so no open connection shows that the process is still the same

	noGrant bool // its latest response was that of a host without a grant for the client
	gone    bool // it is DOWN, and its latest probe got no report

	readsFailSince time.Time // when the current series of failed UID requests began
	readFailure    string    // why the latest UID request has failed; it also explains the probes until the next one
	readsFail      bool      // that series has lasted for primaryGrace

	nextRead     time.Time  // probes do not request the UID before this time
	readRefused  time.Time  // when a UID request last had no credential that the server accepts
	codeAtRead   int        // the HTTP status of the probe that last requested the UID
	noCredential bool       // the UID cannot be requested, for lack of a credential that the address accepts
	testServer   bool       // it has responded to the UID request as a test server
	emptySince   time.Time  // since when a host's reports have had no UID
	writeCheck   writeCheck // the latest check that a write has started

	credential credentialState
	levels     addressLevels
}

// State returns the address's state.
func (r *Record) State(now time.Time) State {
	r.tracker.mu.Lock()
	defer r.tracker.mu.Unlock()
	return r.state(now)
}

func (r *Record) state(now time.Time) State {
	switch {
	case r.epoch != r.tracker.epoch:
		return Unverified
	case r.foreign:
		return Foreign
	case now.Before(r.verifiedUntil):
		return Verified
	}
	return Unverified
}

// Invalidate ends the verification, because another process may listen at the address from now on.
func (r *Record) Invalidate(now time.Time) {
	r.tracker.mu.Lock()
	defer r.tracker.mu.Unlock()
	r.invalidate(now)
}

func (r *Record) invalidate(now time.Time) {
	r.expire(now)
	r.emptySince = time.Time{}
	r.nextRead = time.Time{}
	r.invalidations++
}

// expire ends the verification, but keeps the time of its end: connections that were opened earlier
// still lead to the verified process.
func (r *Record) expire(now time.Time) {
	if r.epoch != r.tracker.epoch {
		r.verifiedUntil = time.Time{}
	} else if now.Before(r.verifiedUntil) {
		r.verifiedUntil = now
	}
}

// SetDown records whether the health checks consider the address DOWN, as a new address is assumed
// to be. An address that is DOWN is no alternative to the primary ones, even if it is Verified.
func (r *Record) SetDown(down bool) {
	r.tracker.mu.Lock()
	defer r.tracker.mu.Unlock()
	r.down = down
	if down { // another process may return there
		r.credential.forgetFailures()
	}
	r.tracker.notify()
}

// LacksOnlyCredential reports whether nothing is known against the address, but kuberelay has no
// credential with which to verify it.
func (r *Record) LacksOnlyCredential() bool {
	r.tracker.mu.Lock()
	defer r.tracker.mu.Unlock()
	return r.noCredential && !r.wasForeign() && !r.address.Retained
}

// cannotIdentify reports whether waiting for the address to return a UID is useless. The refusal of a host
// without a grant stands until that host is gone, however often a probe fails in between.
func (r *Record) cannotIdentify() bool {
	if r.noGrant {
		return r.gone
	}
	return r.failing || r.readsFail || r.omitsCredential()
}

func (r *Record) removed() bool { return r.tracker.records[r.key] != r }

// snapshot describes an address, and its relation to the cluster's other addresses, at one moment.
type snapshot struct {
	Address
	state           State
	sole            bool // it is primary, and the cluster has never had another address
	primariesFail   bool // every primary address has failed its latest probe, or keeps failing the UID request
	primaryPasses   bool // some primary address has not failed its latest probe, and gets the credential
	otherVerified   bool // another address is Verified and not DOWN
	namedTestServer bool // see [testServers]
	wasForeign      bool // see [Record.WasForeign]

	primaryHasNoGrant bool // some primary address is a host without a grant for the client, and is not gone
	noGrantAnywhere   bool // neither this address nor any other has such a grant
}

// snapshot returns the zero value for a removed record, which therefore is not exempt and cannot
// define the cluster's UID.
func (r *Record) snapshot(now time.Time) snapshot {
	if r.removed() {
		return snapshot{}
	}
	s := snapshot{Address: r.address, state: r.state(now), primariesFail: true}
	s.Primary = r.primary()
	s.sole = s.Primary && !r.tracker.multiAddress
	s.namedTestServer = s.Configured && r.testServer && r.tracker.allowsTestServers()
	s.wasForeign = r.wasForeign()
	s.noGrantAnywhere = r.noGrant && r.tracker.noGrantAnywhere()
	for _, other := range r.tracker.records {
		if !other.address.Unprobed {
			s.primariesFail = s.primariesFail && (!other.primary() || other.cannotIdentify())
			if other.primary() && !other.failing && !other.omitsCredential() {
				s.primaryPasses = true
			}
			if other.primary() && other.noGrant && !other.gone {
				s.primaryHasNoGrant = true
			}
			if other != r && !other.down && other.state(now) == Verified {
				s.otherVerified = true
			}
		}
	}
	return s
}

// exempt reports whether the address gets connections without being Verified: it is primary, and no
// address is known to be better, or it is a test server, or all hosts refuse the client anyway.
func (s snapshot) exempt() bool {
	if s.namedTestServer {
		return true
	}
	if s.state == Foreign || s.wasForeign {
		return false
	}
	noneBetter := s.sole || !s.otherVerified
	return (s.Primary && noneBetter) || s.noGrantAnywhere
}
