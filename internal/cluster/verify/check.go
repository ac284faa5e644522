package verify

import (
	"cmp"
	"errors"
	"net/http"
	"time"

	"github.com/kuberelay/kuberelay/auth/source"
	"github.com/kuberelay/kuberelay/health"
	"github.com/kuberelay/kuberelay/internal/hosts"
)

const (
	// emptyReportGrace is how long a host may report no UID before the UID counts as hidden from it.
	// A host that reports another problem does not say whether it cannot read the UID or has not read it yet.
	emptyReportGrace = 5 * time.Second
	// readRetryInterval is the time between failed UID requests to an address that gets requests
	// anyway, or that has responded with 429.
	readRetryInterval = 5 * time.Second
	// primaryGrace is for how long a primary address may pass its probes and fail the UID request before the
	// others are used in its place. They may be another cluster's, so one failure is not enough.
	primaryGrace = 4 * time.Second
)

// ErrNoCredential is why a server has shown no UID.
var ErrNoCredential = errors.New("the probe has no credential that the server accepts")

// Check is one attempt to verify an address. It belongs to one goroutine, which calls in this order:
//
//	Record.BeginProbe, Check.SetProbe, Check.SetUID if SetProbe asks for it, Check.Finish
//	Record.BeginRead, Check.SetUID, Check.Finish
type Check struct {
	record        *Record
	number        int       // the number of the probe; zero after BeginRead
	invalidations int       // the record's count when the request was sent
	before        snapshot  // the address when SetProbe was called
	askedAt       time.Time // when SetProbe asked for the UID, or a 429 prevented that
	probe         Probe
	response      response

	levels         namedLevels
	replacedLevels bool
}

// Probe is the result of a health probe, and what the caller knows about the address.
type Probe struct {
	health.Result
	Regular    bool  // it is a probe of the configured path, and not the follow-up to a failed one
	KnownHost  bool  // the address is a host, which reports the UID and is not asked for it
	ListedHost bool  // the user has listed the address as a host, or beside hosts
	LastResort bool  // the address is Retained, and only such addresses may be usable
	Down       bool  // earlier probes have failed often enough for the address to be DOWN
	Mismatch   error // why the address is not the kind of server that it was listed as

	Credential   CredentialResult
	CAIdentifies bool // the certificate was verified, and no other cluster is known to have the same CA

	// Repeated is the result of the same request without the credential, if [Record.NeedsAnonymousLevel] has asked for it.
	Repeated *health.Result
}

// BeginProbe begins the check that goes with a health probe, and reports whether the last probe failed.
func (r *Record) BeginProbe() (c *Check, failing bool) {
	r.tracker.mu.Lock()
	defer r.tracker.mu.Unlock()
	r.probesBegun++
	return &Check{record: r, number: r.probesBegun, invalidations: r.invalidations}, r.failing
}

// BeginRead begins a check that only requests the UID. For listedHost, see [Probe].
func (r *Record) BeginRead(listedHost bool) *Check {
	r.tracker.mu.Lock()
	defer r.tracker.mu.Unlock()
	probe := Probe{Code: r.codeAtRead, ListedHost: listedHost}
	return &Check{record: r, invalidations: r.invalidations, probe: probe}
}

// SetProbe records the probe's result, and reports whether the caller should request the UID now.
// If the address cannot be used without the UID, ownTimeout is true: the request must then not be
// limited to the rest of the probe's time, or a slow server could never be verified.
func (c *Check) SetProbe(p Probe, now time.Time) (readUID, ownTimeout bool) {
	r := c.record
	r.tracker.mu.Lock()
	defer r.tracker.mu.Unlock()
	c.probe = p
	c.levels.addProbe(p)
	c.before = r.snapshot(now)
	if p.Host == nil { // the UID is yet to be requested, so earlier invalidations do not matter
		c.invalidations = r.invalidations
	}
	if p.Code == http.StatusTooManyRequests {
		c.askedAt = now
	}
	if p.Mismatch != nil {
		return false, false
	}
	switch {
	case p.Host != nil:
		c.response = r.readReport(p.Host, now)
	case p.Credential == CredentialOmitted && !r.needsUIDDespiteOmission(p, c.before, now):
		c.response = response{noCredential: p.Code != 0, err: ErrNoCredential}
	case p.Kind == health.Credential && !r.needsUIDDespiteRefusal(p, c.before, now), p.Code != 0 && p.CredentialErr != nil:
		c.response = response{noCredential: true, err: ErrNoCredential}
	case !r.needsUID(p, c.before, now):
		c.response.err = errors.New(cmp.Or(r.readFailure, "it has not shown the UID of its kube-system namespace yet"))
	default:
		c.askedAt = now
		return true, c.before.state != Verified && !c.before.sole
	}
	return false, false
}

// needsUID reports whether a probe of an API server should be followed by a UID request.
func (r *Record) needsUID(p Probe, a snapshot, now time.Time) bool {
	allowed := p.Regular && !p.KnownHost && p.Code != http.StatusTooManyRequests && !now.Before(r.nextRead)
	if a.Retained && p.Kind != health.Pass { // it may have lost etcd, and the request would delay its probes
		return false
	}
	mayBeNewProcess := (p.Kind == health.Pass || p.Kind == health.Credential) && (p.Reconnected || p.Code != r.codeAtRead)
	// In an overloaded cluster every probe times out, and only the UID request, with its longer timeout,
	// can succeed. If another address is Verified, that request would only delay the failover.
	overloaded := p.Kind == health.Timeout && r.failing && !a.otherVerified && !a.sole
	return allowed && (a.state != Verified || mayBeNewProcess) && (p.Code != 0 || overloaded)
}

// needsUIDDespiteRefusal is needsUID for a probe whose credential was refused. A gateway may refuse only the
// probes, and an address that is not exempt would then never get a new connection. The UID must be known and
// readable, and the address not a host's, so that no other response can verify it. If the UID request was
// refused too, the credential has probably expired, and the next one waits.
func (r *Record) needsUIDDespiteRefusal(p Probe, a snapshot, now time.Time) bool {
	return !a.exempt() && r.mayTryRefusedCredential(p, now) && r.needsUID(p, a, now)
}

// needsUIDDespiteOmission is the same for a probe without the credential. The CA verifies an address only if its UID
// cannot be read.
func (r *Record) needsUIDDespiteOmission(p Probe, a snapshot, now time.Time) bool {
	return a.state != Verified && p.Code != 0 && r.mayTryRefusedCredential(p, now) && r.needsUID(p, a, now)
}

func (r *Record) mayTryRefusedCredential(p Probe, now time.Time) bool {
	onlyUIDVerifies := r.tracker.uid != "" && !r.tracker.hidden && !p.ListedHost
	return onlyUIDVerifies && now.Sub(r.readRefused) >= time.Minute
}

// readReport converts the report with which a host responds to a probe.
func (r *Record) readReport(report *hosts.Report, now time.Time) response {
	if report.UID != "" || report.Problem == hosts.Unidentified || hosts.NoGrant(report) || r.emptySince.IsZero() {
		r.emptySince = now
	}
	switch {
	case report.UID != "":
		return response{kind: hasUID, uid: report.UID, hostReport: true, cached: report.UIDCached}
	case hosts.NoGrant(report):
		return response{kind: noGrant, hostReport: true}
	case report.UIDHidden, now.Sub(r.emptySince) >= emptyReportGrace:
		return response{kind: forbidden, hostReport: true,
			err: errors.New("the host reports no UID: let the credential in its kubeconfig get the namespace kube-system")}
	}
	return response{hostReport: true, err: errors.New("the host does not know its cluster's UID yet")}
}

// SetUID records the result of a UID request that was sent with a credential. If uid is empty, failure
// says why.
func (c *Check) SetUID(uid string, failure health.IdentityError, credential source.Identity, now time.Time) {
	c.response = response{
		uid: uid, err: &failure, credential: credential, noCredential: failure.Unauthenticated,
		generic: failure.Generic, kubernetes: failure.Kubernetes,
	}
	switch {
	case uid != "":
		c.response.kind = hasUID
	case failure.Unfamiliar:
		c.response.kind = notKubernetes
	case failure.Withheld:
		c.response.kind = forbidden
	}
	if failure.Withheld { // the level of a 429 or a 5xx is unknown if this request usually succeeds
		c.levels.add(failure.FlowControl, true)
	}
	r := c.record
	delay := failure.RetryAfter
	r.tracker.mu.Lock()
	defer r.tracker.mu.Unlock()
	r.readFailure = ""
	if uid == "" && c.response.kind == noResponse {
		r.readFailure = failure.Error()
	}
	if failure.Unauthenticated {
		r.readRefused = now
	}
	switch mayBeStarting := r.codeAtRead != c.probe.Code; {
	case uid != "", mayBeStarting && !failure.Throttled:
		// No extra delay: the request succeeded, or may succeed as soon as the server has started.
	case failure.Unfamiliar && c.before.exempt() && !r.tracker.testServers.inUse:
		delay = time.Minute // a gateway's error page is unlikely to change
	case failure.Throttled, c.before.exempt(), c.before.state == Verified && !failure.Withheld:
		delay = max(delay, readRetryInterval)
	}
	awaited := c.before.Primary && !r.tracker.identified() && !r.readsFail && len(r.tracker.records) > 1
	if awaited && c.response.kind == noResponse {
		delay = min(delay, readRetryInterval) // the other addresses wait for its second failure
	}
	r.nextRead = now.Add(delay)
	r.codeAtRead = c.probe.Code
}

// Effects is what the caller must do after a check.
type Effects struct {
	UID           string // the cluster's UID
	PreviousUID   string // if it is not empty, warn that the cluster had this UID until now
	SaveUID       bool   // save the UID for the next process
	CloseIdle     bool   // close the address's idle connections; a host's stay open when a reload changes its cluster
	CloseAll      bool   // close all its connections, because a host has got a grant for what may be another cluster
	ProbeOthers   bool   // probe the other addresses, whose checks may have another result now
	TestServers   bool   // warn that test servers are used without verification from now on
	NoTestServers bool   // warn that this address has ended that
	SaveLevels    bool   // save [Tracker.Levels] for the next process
	NewLevels     bool   // warn that this address has replaced the cluster's levels

	CredentialFails CredentialResult // unless it is zero, warn that probes omit the credential from now on
	CredentialWorks bool             // that has ended
	SaveExcluded    bool             // save [Tracker.Excluded] for the next process
	Abort           bool             // abort all work at the address, which only the CA had verified, and which is excluded now
}

// Finish applies the check to the address and the cluster. An error says why the address must not get
// requests. The effects are valid in either case.
func (c *Check) Finish(now time.Time) (Effects, error) {
	r := c.record
	t := c.record.tracker
	t.mu.Lock()
	defer t.mu.Unlock()
	defer t.notify()
	allowedTestServers := t.allowsTestServers()
	wasPrimary := r.primary()
	wasFailing := r.cannotIdentify()
	hadNoGrant := r.noGrant
	noneHadGrant := t.noGrantAnywhere()
	r.noteTestServer(c.response)
	r.noteGrant(c.probe)
	a := r.snapshot(now)
	oldEpoch := t.epoch
	oldUID := t.uid
	c.response.ready = c.probe.Regular && c.probe.Kind == health.Pass
	c.response.listedHost = c.probe.ListedHost

	verified, err := c.evaluate(a, now)
	if verified {
		c.markVerified(now)
		t.noteStartup(c.probe, t.hidden && t.epoch != oldEpoch, now)
	} else {
		r.expire(now)
		r.foreign = errors.Is(err, ErrOtherUID) || r.state(now) == Foreign
		r.epoch = t.epoch
	}
	c.recordOutcome(err, now)

	e := Effects{UID: t.uid, CloseIdle: a.state == Verified && err != nil}
	e.NewLevels = c.replacedLevels
	if verified && t.levels.unsaved && !t.levels.provisional {
		e.SaveLevels = true
		t.levels.unsaved = false
	}
	e.CloseAll = hadNoGrant && !r.noGrant && err != nil
	e.Abort = c.noteExclusion(now)
	if c.noteCredential(a, err, now) {
		e.CredentialWorks = t.onCredentialWorked(now)
	} else {
		e.CredentialFails = t.checkCredential()
	}
	e.SaveExcluded = t.excludedChanged
	t.excludedChanged = false
	credentialChanged := e.CredentialWorks || e.CredentialFails != CredentialUntested
	beganFailing := a.Primary && r.cannotIdentify() && !wasFailing
	noLongerPrimary := wasPrimary && !a.Primary
	othersMustIdentify := (beganFailing || noLongerPrimary) && t.undecided()
	exemptionsChanged := t.allowsTestServers() != allowedTestServers || t.noGrantAnywhere() != noneHadGrant
	e.ProbeOthers = t.epoch != oldEpoch || othersMustIdentify || exemptionsChanged || credentialChanged
	if a.namedTestServer && !t.testServers.inUse {
		e.TestServers = true
		t.testServers.inUse = true
	}
	e.NoTestServers = t.testServers.inUse && allowedTestServers && t.testServers.ruledOut
	if t.uid != "" && t.uid != oldUID {
		e.PreviousUID = oldUID
	}
	if t.uid != "" && t.uid != t.savedUID && !t.provisional {
		e.SaveUID = true
		t.savedUID = t.uid
	}
	return e, err
}

// evaluate reports whether the check verifies the address a. An error says why it must not get requests.
func (c *Check) evaluate(a snapshot, now time.Time) (verified bool, err error) {
	t := c.record.tracker
	byCA := c.verifiesByCA(a)
	switch {
	case c.probe.Mismatch != nil:
		return false, c.probe.Mismatch
	case byCA:
		verified = true
	case a.Retained:
		verified, err = t.evaluateRetained(c.response, a, c.probe.LastResort)
	default:
		verified, err = t.evaluate(c.response, a)
	}
	verified, err = c.compareLevels(a, verified, err, now)
	if verified && byCA {
		c.record.credential.byCA = true
	}
	return verified, err
}

func (c *Check) markVerified(now time.Time) {
	r := c.record
	t := c.record.tracker
	if r.invalidations == c.invalidations && !r.removed() { // otherwise the process that responded may be gone
		r.verifiedUntil = now.Add(validFor)
		r.foreign = false
		r.epoch = t.epoch
	}
	if c.response.kind == hasUID {
		t.readWith = c.response.credential
		t.firstServer = cmp.Or(t.firstServer, r.address.Server)
		t.strictWrites = t.strictWrites || t.firstServer != r.address.Server
	}
	if !r.address.Relayed && !r.address.ByName {
		t.multiAddress = true
	}
}

// recordOutcome stores what later checks and waiting dials need to know about this check.
func (c *Check) recordOutcome(err error, now time.Time) {
	r := c.record
	p := c.probe
	if c.response.noCredential || c.response.kind != noResponse {
		r.noCredential = c.response.noCredential
	}
	if c.number > r.lastProbe {
		r.lastProbe = c.number
		r.lastErr = err
	}
	if p.Regular && p.Kind != health.Local {
		startingHost := p.Host != nil && p.Host.Problem == hosts.Unidentified
		probeFailed := p.Kind != health.Pass && !startingHost
		r.failing = p.Mismatch != nil || probeFailed
		r.unanswered = p.Code == 0
	}
	if c.response.kind != noResponse {
		r.readsFailSince = time.Time{}
		r.readsFail = false
	} else if !c.askedAt.IsZero() {
		r.readsFailSince = cmp.Or(r.readsFailSince, c.askedAt)
		r.readsFail = now.Sub(r.readsFailSince) >= primaryGrace
	}
}
