package cluster

import (
	"context"
	"errors"
	"net/http"
	"time"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/health"
	"github.com/kuberelay/kuberelay/internal/hosts"
	"github.com/kuberelay/kuberelay/internal/run/guard"
)

const (
	// emptyReportsFor is how long a host may report no UID before it counts as unable to read the
	// UID. A host of an earlier release does not say whether it cannot read the UID or has not read
	// it yet, and it reads the UID at its next probe.
	emptyReportsFor = 5 * time.Second
	// askAloneEvery is how often the only server is asked for a UID that it has not shown. No
	// request waits for that answer.
	askAloneEvery = 5 * time.Second
)

// prover collects and enforces the proofs of a cluster's members. As a health.Prober, it lets an
// address pass a probe only if the address may get requests.
type prover struct {
	*health.HTTPProber
	cluster *Cluster
}

// Probe implements health.Prober. ctx carries the member: see [routedProber].
func (v prover) Probe(ctx context.Context, t health.Target, path string, fresh bool) health.Result {
	c, m, began := v.cluster, memberOf(ctx), time.Now()
	id := m.proof.identity
	id.mu.Lock()
	m.proof.begun++
	e := evidence{number: m.proof.begun, losses: m.proof.losses}
	id.mu.Unlock()

	r := c.hosts.probed(m, path, began, v.HTTPProber.Probe(ctx, t, path, fresh))
	if processMayHaveEnded(r) {
		m.proof.lose()
	}
	e.result, e.main = r, path != "/livez" && path != "/livez/ping" || path == c.config.Load().HealthCheck.Path
	if e.misfit = v.misfit(m, r); e.misfit == nil {
		v.collect(ctx, t, m, &e)
	}
	err := v.decide(m, e)
	c.hosts.noteHostList(m, r, err == nil)
	switch {
	case errors.As(err, new(foreignAddressError)):
		if r.Host != nil {
			c.metrics.HostRefused(c.name, admin.HostCluster)
		}
		r.Kind, r.Err = health.WrongCluster, err
	case err == nil || r.Kind != health.Pass:
	case errors.Is(err, errUnsettled):
		r.Kind, r.Err = health.Local, err // this says nothing about the address
	default:
		r.Kind, r.Err = health.Unproved, err
	}
	return r
}

// Forget implements health.Prober.
func (v prover) Forget(id string) {
	v.cluster.hosts.forget(id)
	v.HTTPProber.Forget(id)
}

// evidence is what one probe contributes to a proof.
type evidence struct {
	number int // the number of the probe
	losses int // the value of proof.losses before the address made its claim
	result health.Result
	main   bool  // the probe is of the configured path, and not a follow-up to a failed one
	misfit error // why the address is not what it was listed as
	claim  claim
}

// misfit returns an error if a probe shows that an address is not what it was listed as.
func (v prover) misfit(m *member, r health.Result) error {
	c := v.cluster
	switch {
	case r.Code == http.StatusLoopDetected:
		return foreignAddressError{errors.New(hosts.LoopMessage)}
	case r.Host != nil && m.source == admin.SourceDiscovered && !m.advertised:
		return foreignAddressError{errors.New("was discovered as an API server, but is a kuberelay host")}
	case r.Host != nil:
		return c.hosts.sameName(m, r.Host)
	case m.advertised && !m.listed && r.Kind == health.Pass && r.Code != http.StatusUnauthorized:
		return foreignAddressError{errors.New("was advertised as a kuberelay host, but does not answer as one: correct that host's advertiseURL")}
	}
	return nil
}

// collect finds out what an address claims. An API server is asked for the UID while it has no
// proof, and again whenever another process may be answering.
func (v prover) collect(ctx context.Context, t health.Target, m *member, e *evidence) {
	c, r, proof := v.cluster, e.result, m.proof
	all, now := allMembers(c), time.Now()
	proof.identity.mu.Lock()
	role := v.roleOf(m, all)
	renew := e.main && r.Kind == health.Pass && (r.Reconnected && !role.alone || r.Code != proof.code)
	ask := (!role.proved || renew) && !now.Before(proof.askAfter)
	// In an overloaded cluster every probe times out, and only the question's longer timeout can give
	// a proof. While another address has one, the question would only delay the failover.
	lastResort := e.main && r.Kind == health.Timeout && proof.fails && !role.othersProved && !role.alone
	if r.Host != nil {
		e.claim = proof.reported(r.Host, now)
	} else {
		e.losses = proof.losses
	}
	proof.identity.mu.Unlock()
	switch {
	case r.Host != nil:
	case r.Kind == health.Credential, r.Code != 0 && r.CredentialErr != nil:
		e.claim = claim{kind: unauthenticated, why: errors.New("the probe has no credential that the server accepts")}
	case r.Code == 0 && !lastResort, !ask, c.hosts.known.Is(t.ID):
		e.claim.why = errors.New("it has not shown the UID of its kube-system namespace yet")
	default:
		v.ask(ctx, t, proof, role, e)
	}
}

// reported returns the claim of a host's report. identity.mu is held.
func (p *proof) reported(r *hosts.Report, now time.Time) claim {
	if r.UID != "" || r.Problem == hosts.Unidentified || p.emptySince.IsZero() {
		p.emptySince = now
	}
	switch {
	case r.UID != "":
		return claim{kind: shown, uid: r.UID, host: true}
	case r.UIDHidden, r.Cluster == "", now.Sub(p.emptySince) >= emptyReportsFor:
		return claim{kind: withheld, host: true, why: errors.New("the host reports no UID: let the credential in its kubeconfig get the namespace kube-system")}
	}
	return claim{host: true, why: errors.New("the host does not know its cluster's UID yet")}
}

var endingQuestion = guard.At("question for a cluster's UID")

// ask requests the UID from an API server.
func (v prover) ask(ctx context.Context, t health.Target, proof *proof, role role, e *evidence) {
	if !role.proved && !role.alone {
		// The request for the UID gets its own timeout. Within the rest of the probe's time, a slow
		// server could never prove itself.
		var cancel context.CancelFunc
		ctx, cancel = context.WithCancel(context.WithoutCancel(ctx))
		defer cancel()
		v.cluster.mu.Lock()
		background := v.cluster.background
		v.cluster.mu.Unlock()
		defer endingQuestion.OnDone(background, cancel)()
	}
	uid, err := v.ClusterIdentity(ctx, t)
	e.claim = claim{kind: shown, uid: uid}
	var pause time.Duration
	if failed, ok := errors.AsType[*health.IdentityError](err); ok {
		e.claim, pause = claim{why: err}, failed.RetryAfter
		switch {
		case failed.Withheld:
			e.claim.kind = withheld
		case failed.Unauthenticated:
			e.claim.kind = unauthenticated
		}
	}
	proof.identity.mu.Lock()
	defer proof.identity.mu.Unlock()
	if err != nil && role.alone && proof.code == e.result.Code {
		// Do not pause after the first failure, because the server may be starting.
		pause = max(pause, askAloneEvery)
	}
	proof.askAfter = time.Now().Add(pause)
	if e.main {
		proof.code = e.result.Code
	}
}

// decide applies the rule to a probe's evidence. An error says why the member must not get requests.
func (v prover) decide(m *member, e evidence) error {
	c := v.cluster
	all, p, id, r := allMembers(c), m.proof, m.proof.identity, e.result
	id.mu.Lock()
	role, epoch, failed := v.roleOf(m, all), id.epoch, p.fails
	role.ready = e.main && r.Kind == health.Pass
	next, err := unproved, e.misfit
	if err == nil {
		next, err = id.judge(e.claim, role)
	}
	if e.claim.kind == unanswered && e.misfit == nil && r.Host == nil && p.current() == exempt {
		next, err = exempt, nil // a probe that has learned nothing changes nothing
	}
	if p.losses == e.losses || next == unproved {
		p.standing, p.epoch = next, id.epoch
	}
	if e.number > p.judged {
		p.judged, p.verdict = e.number, err
	}
	if e.main && r.Kind != health.Local {
		p.fails = e.misfit != nil || r.Kind != health.Pass && (r.Host == nil || r.Host.Problem != hosts.Unidentified)
	}
	othersWait := id.epoch != epoch || role.own && p.fails && !failed && !id.settled()
	uid := id.uid
	remember := uid != "" && uid != id.remembered && !id.guessed && (!role.alone || id.remembered != "")
	if remember {
		id.remembered = uid
	}
	close(id.changed)
	id.changed = make(chan struct{})
	id.mu.Unlock()

	if role.proved && err != nil { // a host keeps its connections when a reload changes its cluster
		m.upstream.CloseIdle()
	}
	if remember {
		c.cache.saveUID(id.origin, uid)
	}
	for otherID, other := range all {
		if othersWait && other.proof != p {
			c.group.ProbeNow(otherID)
		}
	}
	return err
}
