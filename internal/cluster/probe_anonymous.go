package cluster

import (
	"context"
	"crypto/tls"
	"sync"
	"time"

	"go.uber.org/zap"

	"github.com/kuberelay/kuberelay/auth"
	"github.com/kuberelay/kuberelay/health"
	"github.com/kuberelay/kuberelay/internal/cause"
	"github.com/kuberelay/kuberelay/internal/cluster/verify"
	"github.com/kuberelay/kuberelay/internal/run/backoff"
)

// Package verify decides when kuberelay serve probes without its credential. The health checks and the balancer then
// work as usual, and a server that refuses the credential is READY for them. Operators and peers are still told that
// it is MISCONFIGURED, because it can be neither tested nor verified by its UID.

const (
	// A refused credential is retried with exponential backoff, because each refusal is in the server's audit log.
	firstCredentialRetry = time.Second
	maxCredentialRetry   = 30 * time.Second
	// credentialRetryTimeout includes the run of an exec plugin.
	credentialRetryTimeout = 10 * time.Second
)

// anonymousTLS is like probeTLS, but without the client certificate: a server refuses every request over a
// connection with an expired one.
func (c *Cluster) anonymousTLS(t health.Target) *tls.Config {
	if m := c.member(t.ID); m != nil {
		return m.anonymousTLS
	}
	return nil
}

func withoutClientCertificate(config *tls.Config) *tls.Config {
	if config == nil {
		return nil
	}
	config = config.Clone()
	config.GetClientCertificate = nil
	return config
}

// credentialResult returns what a probe that has not omitted the credential shows of it. The only client of a
// personal command uses the same credential, and a kuberelay host responds to no probe without one.
func (c *Cluster) credentialResult(r health.Result, sent *probeRequests) verify.CredentialResult {
	switch {
	case r.Code == 0, r.Kind == health.Local:
		return verify.CredentialUntested
	case acceptsCredential(r):
		return verify.CredentialAccepted
	case c.personal, r.Revoked, c.hosts.upstreams.Any(), c.HasHosts():
		return verify.CredentialUntested
	case sent.unavailable:
		return verify.CredentialUnavailable
	case r.Kind == health.Credential:
		return verify.CredentialRefused
	}
	return verify.CredentialUntested
}

// acceptsCredential is like passedAuthentication, but also true for a server that names its failed checks.
func acceptsCredential(r health.Result) bool {
	return r.CredentialErr == nil && (passedAuthentication(r) || len(r.FailedChecks) > 0)
}

// caIdentifies implements [verify.Probe.CAIdentifies]. It compares the clusters only if the answer can matter.
func (c *Cluster) caIdentifies(m *member) bool {
	return m.identity.CredentialFails() && !m.verified() && m.verifiesTLS() && !c.hooks.SharesCA()
}

// credentialRetry schedules the retries of the credential at one member.
type credentialRetry struct {
	mu      sync.Mutex
	running bool
	delay   time.Duration
	due     time.Time
}

// begin reports whether a retry is due. If so, the caller calls end after it.
func (r *credentialRetry) begin() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.running || time.Now().Before(r.due) {
		return false
	}
	r.running = true
	return true
}

// end backs off if the retry has sent a request.
func (r *credentialRetry) end(sent bool) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.running = false
	if sent {
		r.delay = backoff.Next(r.delay, firstCredentialRetry, maxCredentialRetry)
		r.due = time.Now().Add(r.delay)
	}
}

// reset makes the next retry due.
func (r *credentialRetry) reset() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.delay = 0
	r.due = time.Time{}
}

// retryCredential follows a probe that has omitted the credential, even a failed one: a gateway may demand a client
// certificate. The retry runs in the background, because an exec plugin would make the probe overdue.
func (c *Cluster) retryCredential(m *member, failure verify.CredentialResult) {
	if !m.credentialRetry.begin() {
		return
	}
	c.tasks.run(func(ctx context.Context) {
		sent := false
		defer func() { m.credentialRetry.end(sent) }()
		ctx, cancel := context.WithTimeout(ctx, credentialRetryTimeout)
		defer cancel()
		if _, err := c.kubeconfig.Lease(auth.Unattended(ctx)); err != nil {
			return
		}
		if failure == verify.CredentialRefused {
			sent = true
			r := c.prober.storage.Probe(withProbeRequests(ctx, m), m.target(), c.config.Load().HealthCheck.Path, false)
			if !acceptsCredential(r) {
				return
			}
		}
		m.record.ResumeCredential(time.Now())
		c.group.ProbeNow(m.upstream.ID)
	})
}

// onCredentialChange applies the effects of a check that concern the credential.
func (c *Cluster) onCredentialChange(e verify.Effects) {
	const consequence = "; they continue without it, and only the CA and their priority levels identify the API servers"
	switch {
	case e.CredentialFails == verify.CredentialRefused:
		c.log.Warn("no API server accepts the credential for health checks"+consequence, zap.String("credential", c.credential))
		if c.hooks.CredentialRefused != nil {
			c.hooks.CredentialRefused()
		}
	case e.CredentialFails == verify.CredentialUnavailable:
		c.log.Warn("cannot obtain the credential for health checks"+consequence, zap.String("credential", c.credential))
	case e.CredentialWorks:
		c.log.Info("the credential for health checks works again", zap.String("credential", c.credential))
		for _, m := range c.members.all() {
			c.tests.EndPauses(c.testServer(m))
			m.credentialRetry.reset()
		}
	}
}

// reportedState returns a state as operators and peers see it. m may be nil.
func (m *member) reportedState(s health.State) health.State {
	if s == health.Ready && m != nil && m.refusesCredential.Load() {
		return health.Misconfigured
	}
	return s
}

// reported returns a member's health as operators and peers see it.
func (c *Cluster) reported(s health.Status) health.Status {
	m := c.member(s.ID)
	if m == nil {
		return s
	}
	if state := m.reportedState(s.State); state != s.State {
		s.State = state
		s.Diagnosis = cause.ProbedAnonymously
	}
	if since := m.reportedSince.Load(); since != nil && since.After(s.Since) {
		s.Since = *since
	}
	return s
}

// setRefusesCredential records whether a passed probe has omitted a refused credential. If the server stays READY,
// no transition of the health checks reports that change.
func (c *Cluster) setRefusesCredential(m *member, refuses bool, r health.Result, path string) {
	from := m.reportedState(health.Ready)
	if m.refusesCredential.Swap(refuses) == refuses || c.group.State(m.upstream.ID) != health.Ready {
		return
	}
	m.reportedSince.Store(new(time.Now()))
	c.reportTransition(m, health.Transition{
		ID: m.upstream.ID, From: from, To: m.reportedState(health.Ready), Reason: r.Reason(path), Diagnosis: r.Diagnosis,
	}, false)
}
