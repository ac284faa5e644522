package cluster

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/health"
	"github.com/kuberelay/kuberelay/internal/hosts"
	"github.com/kuberelay/kuberelay/internal/net/neterr"
)

const (
	// emptyReportsFor is how long a host may report no UID before it counts as unable to read the
	// UID. A host of an earlier release does not say whether it cannot read the UID or has not read
	// it yet, and it reads the UID at its next probe.
	emptyReportsFor = 5 * time.Second
	// askAgainAfter is how often an address is asked for the UID in vain while it gets requests
	// anyway, or has answered 429. After an unfamiliar answer, it is asked once a minute.
	askAgainAfter = 5 * time.Second
	// pingWait is how long a server has to answer a ping that stands in for a probe.
	pingWait = 300 * time.Millisecond
)

// prover probes a cluster's members, and collects and enforces their proofs. An address passes a
// probe only if it may get requests.
type prover struct {
	cluster  *Cluster
	http     *health.HTTPProber
	identity atomic.Pointer[identity] // written under roster.mu
}

// Probe implements health.Prober.
func (v *prover) Probe(ctx context.Context, t health.Target, path string, fresh bool) health.Result {
	c, m, began := v.cluster, v.cluster.member(t.ID), time.Now()
	if m == nil {
		return health.Result{Kind: health.Local, Err: context.Canceled} // the member has just been removed
	}
	ctx, done := probeOf(ctx, m)
	defer done()
	id := m.proof.identity
	id.mu.Lock()
	m.proof.begun++
	e := evidence{number: m.proof.begun, losses: m.proof.losses}
	failing := m.proof.fails
	id.mu.Unlock()

	if failing {
		m.upstream.Heard(began) // the answer to the ping counts below
	}
	stop := c.router.probeRoute(ctx, t.ID, m)
	r := c.hosts.probed(m, path, began, v.http.Probe(ctx, t, path, fresh))
	stop()
	switch {
	case onlyConnectingFails(ctx, m, r, began):
		r.Kind = health.Local // this says nothing about the server
	case r.Kind == health.ConnectTimeout && m.proxy != nil:
		r.Err = errors.New("no connection through the egress proxy in time")
	case m.proxy != nil && (r.Kind == health.Refused || r.Kind == health.Unreachable):
		r.Err = fmt.Errorf("egress proxy %s: %w", m.proxy.Host, r.Err)
	case r.Kind == health.Local && neterr.Of(r.Err) == neterr.NoLocalAddress && strings.HasPrefix(t.ID, "["):
		r.Kind, r.Err = health.Unreachable, errors.New("this host has no IPv6 address")
	}
	if processMayHaveEnded(r) {
		m.proof.lose()
	}
	e.result, e.main = r, path != "/livez" && path != "/livez/ping" || path == c.config.Load().HealthCheck.Path
	if e.misfit = v.misfit(m, r); e.misfit == nil {
		v.collect(ctx, t, m, &e)
	}
	err := v.decide(m, e)
	c.hosts.noteHostList(m, r, err == nil)
	if e.throttled && r.Kind == health.Pass && err != nil {
		r.Code = http.StatusTooManyRequests // so that the failure does not speed the probes up
	}
	switch {
	case errors.As(err, new(foreignAddressError)):
		if r.Host != nil {
			c.metrics.HostRefused(c.name, admin.HostCluster)
		}
		r.Kind, r.Err = health.WrongCluster, err
	case err == nil || r.Kind != health.Pass:
	case errors.Is(err, errUnsettled):
		r.Kind, r.Err = health.Local, err // this says nothing about the address
	case !c.personal && m.proof.lacksOnlyCredential():
		r.Kind, r.Err = health.Credential, err // it stays in the pool for passthrough listeners
	default:
		r.Kind, r.Err = health.Unproved, err
	}
	if c.usage.withheld(t.ID, r) {
		r.Kind, r.Err = health.Local, errResting
		return r
	}
	if e.main {
		v.readVersion(ctx, t, m, r)
	}
	return r
}

// onlyConnectingFails reports whether a probe has got no connection, although the server has answered
// on an open one since the probe began. A name server, an egress proxy or a limit is at fault then.
func onlyConnectingFails(ctx context.Context, m *member, r health.Result, began time.Time) bool {
	switch r.Kind {
	case health.ConnectTimeout, health.Unresolved, health.Unreachable, health.Reset, health.Protocol:
		for r.Unconnected && !m.upstream.Heard(began) && m.upstream.Connected() && ctx.Err() == nil && time.Since(began) < pingWait {
			time.Sleep(pingWait / 10)
		}
		return r.Unconnected && m.upstream.Heard(began)
	default:
		return false
	}
}

// Forget implements health.Prober.
func (v *prover) Forget(id string) {
	v.cluster.hosts.forget(id)
	v.http.Forget(id)
}

// evidence is what one probe contributes to a proof.
type evidence struct {
	number    int // the number of the probe
	losses    int // the value of proof.losses before the address made its claim
	result    health.Result
	main      bool  // the probe is of the configured path, and not a follow-up to a failed one
	misfit    error // why the address is not what it was listed as
	claim     claim
	throttled bool // the question for the UID has got 429
}

// misfit returns an error if a probe shows that an address is not what it was listed as.
func (v *prover) misfit(m *member, r health.Result) error {
	c := v.cluster
	switch {
	case r.Code == http.StatusLoopDetected:
		return foreignAddressError{errors.New(hosts.LoopMessage)}
	case r.Host != nil && m.source == admin.SourceDiscovered && !m.advertised:
		return foreignAddressError{errors.New("was discovered as an API server, but is a kuberelay host")}
	case r.Host != nil:
		return c.hosts.sameName(m, r.Host)
	case m.advertised && !m.listed && admitted(r):
		return foreignAddressError{errors.New("was advertised as a kuberelay host, but does not answer as one: correct that host's advertiseURL")}
	}
	return nil
}

// collect finds out what an address claims. An API server is asked for the UID while it has no
// proof, and again whenever another process may be answering.
func (v *prover) collect(ctx context.Context, t health.Target, m *member, e *evidence) {
	c, r, proof := v.cluster, e.result, m.proof
	all, now := c.roster.all(), time.Now()
	proof.identity.mu.Lock()
	role := v.roleOf(m, all)
	renew := r.Kind == health.Pass && (r.Reconnected || r.Code != proof.code)
	ask := e.main && r.Code != http.StatusTooManyRequests && (!role.proved || renew) && !now.Before(proof.askAfter)
	// In an overloaded cluster every probe times out, and only the question's longer timeout can give
	// a proof. While another address has one, the question would only delay the failover.
	lastResort := r.Kind == health.Timeout && proof.fails && !role.othersProved && !role.alone
	if r.Host != nil {
		e.claim = proof.reported(r.Host, now)
	} else {
		e.losses = proof.losses
	}
	proof.identity.mu.Unlock()
	switch {
	case r.Host != nil:
	case r.Kind == health.Credential, r.Code != 0 && r.CredentialErr != nil:
		e.claim = claim{noCredential: true, why: errors.New("the probe has no credential that the server accepts")}
	case r.Code == 0 && !lastResort, !ask, c.hosts.known.Is(t.ID):
		e.claim.why = errors.New("it has not shown the UID of its kube-system namespace yet")
	case role.proved || role.alone:
		v.ask(ctx, t, proof, role, e)
	default:
		// The question gets its own timeout. Within the rest of the probe's time, a slow server could
		// never prove itself.
		ctx, cancel := context.WithCancel(context.WithoutCancel(ctx))
		defer cancel()
		defer c.tasks.run(func(running context.Context) { <-running.Done(); cancel() })()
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

// readUID requests the UID. After an error, only the claim's credential is valid.
func (v *prover) readUID(ctx context.Context, t health.Target) (c claim, err error) {
	c.kind = shown
	c.uid, err = v.http.ClusterIdentity(context.WithValue(ctx, credentialKey{}, &c.credential), t)
	return c, err
}

// ask requests the UID from an API server.
func (v *prover) ask(ctx context.Context, t health.Target, proof *proof, role role, e *evidence) {
	var err error
	e.claim, err = v.readUID(ctx, t)
	proof.identity.mu.Lock()
	defer proof.identity.mu.Unlock()
	var pause time.Duration
	if failed, ok := errors.AsType[*health.IdentityError](err); ok {
		e.claim, e.throttled, pause = claim{why: err, credential: e.claim.credential, noCredential: failed.Unauthenticated}, failed.Throttled, failed.RetryAfter
		if failed.Withheld {
			e.claim.kind = withheld
		}
		if failed.Unfamiliar {
			e.claim.kind = unfamiliar
		}
		switch {
		case proof.code != e.result.Code && !failed.Throttled: // the server may be starting
		case failed.Unfamiliar && role.exempt():
			pause = time.Minute
		case role.exempt(), role.proved && !failed.Withheld, failed.Throttled:
			pause = max(pause, askAgainAfter)
		}
	}
	proof.askAfter, proof.code = time.Now().Add(pause), e.result.Code
}

// decide applies the rule to a probe's evidence. An error says why the member must not get requests.
func (v *prover) decide(m *member, e evidence) error {
	c := v.cluster
	all, p, id, r := c.roster.all(), m.proof, m.proof.identity, e.result
	id.mu.Lock()
	role, epoch, previous, failed := v.roleOf(m, all), id.epoch, id.uid, p.fails
	role.ready = e.main && r.Kind == health.Pass
	proved, err := false, e.misfit
	if err == nil {
		proved, err = id.judge(e.claim, role)
	}
	if !proved {
		p.end()
		p.foreign, p.epoch = errors.Is(err, errOtherUID) || role.foreign && id.epoch == epoch, id.epoch
	} else if p.losses == e.losses {
		p.until, p.foreign, p.epoch = time.Now().Add(proofLasts), false, id.epoch
	}
	if proved && e.claim.kind == shown {
		id.readWith = e.claim.credential
		id.shownBy = cmp.Or(id.shownBy, m.key)
		id.shownTwice = id.shownTwice || id.shownBy != m.key
	}
	if e.claim.noCredential || e.claim.kind != unanswered {
		p.noCredential = e.claim.noCredential
	}
	// A discovered address that has never proved itself, such as an unreachable one, does not count.
	id.several = id.several || proved && !m.relayed() && !m.byName()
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
	if previous != "" && uid != "" && uid != previous {
		c.log.Warn("the kubeconfig's server leads to another cluster than before; requests go there from now on", zap.String("uid", uid), zap.String("previous", previous))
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
