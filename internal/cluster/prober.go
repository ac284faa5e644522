package cluster

import (
	"context"
	"errors"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/health"
	"github.com/kuberelay/kuberelay/internal/cluster/verify"
)

// pingWait is how long a server has to respond to an HTTP/2 ping when a probe cannot connect.
const pingWait = 300 * time.Millisecond

// prober probes a cluster's members, and verifies that they belong to the cluster. An address passes a
// probe only if it may get requests.
type prober struct {
	cluster   *Cluster
	http      *health.HTTPProber
	anonymous *health.HTTPProber // replaces http while the credential is omitted: see probe_anonymous.go
	storage   *health.HTTPProber // for requests that may hang, and so must not occupy the probes' connections
}

// Probe implements health.Prober. It gathers the facts, and probe_verdict.go decides.
func (p *prober) Probe(ctx context.Context, t health.Target, path string, fresh bool) health.Result {
	c := p.cluster
	m := c.member(t.ID)
	began := time.Now()
	if m == nil {
		return health.Result{Kind: health.Local, Err: context.Canceled} // the member has just been removed
	}
	ctx, done := probeContext(ctx, m)
	defer done()
	check, failing := m.record.BeginProbe()
	if failing {
		m.upstream.ReceivedSince(began) // sends a ping, whose response onlyConnectingFails looks for
	}
	var facts probeFacts
	facts.response = p.request(ctx, m, t, path, fresh, began)
	omitted := facts.response.omitted
	probe := p.describe(ctx, m, facts.response)
	if m.record.NeedsAnonymousLevel(probe, m.verified()) {
		probe.Repeated = new(p.anonymous.Probe(ctx, t, path, false))
	}
	facts.identity = p.verify(ctx, m, check, probe)
	facts.state = c.group.State(t.ID)
	facts.pluginPaused = c.usage.pausesPlugin()
	_, omits := m.record.OmitsCredential()
	facts.omitsNext = omits && probe.Regular && omitted == verify.CredentialUntested

	r := facts.verdict()
	if errors.Is(r.Err, errIdle) || !probe.Regular {
		return r
	}
	if facts.needsAnonymousProbe(r) {
		c.group.ProbeNow(t.ID)
		return r
	}
	p.readVersion(ctx, p.sender(omitted), t, m, r)
	if r.Kind == health.Pass {
		c.setRefusesCredential(m, omitted == verify.CredentialRefused, r, path)
	}
	if omitted != verify.CredentialUntested {
		c.retryCredential(m, omitted)
	}
	return r
}

// request sends the request of a probe that began at the given time, and returns what is known after it.
func (p *prober) request(ctx context.Context, m *member, t health.Target, path string, fresh bool, began time.Time) responseFacts {
	c := p.cluster
	f := responseFacts{path: path, ipv6: strings.HasPrefix(t.ID, "[")}
	stop := c.router.probeRoute(ctx, t.ID, m)
	if failure, omits := m.record.OmitsCredential(); omits {
		f.omitted = failure
	}
	f.raw = p.send(ctx, p.sender(f.omitted), m, t, path, fresh)
	endpoint := c.kubeconfig.Endpoint()
	f.mayBeHost = !m.retained && m.upstream.Origin == endpoint.Origin
	if f.mayBeHost {
		c.hosts.onProbe(m, began, f.authenticated())
	}
	stop()
	f.viaHosts = c.HasHosts()
	f.needsName = m.advertised && len(endpoint.Authority) == 0
	f.kubeconfigChanged = m.generation != endpoint.Generation
	f.onlyConnectingFails = onlyConnectingFails(ctx, m, f.raw, began)
	return f
}

// sender returns the HTTP prober for a probe that omits the credential for the given reason, or for none.
func (p *prober) sender(omitted verify.CredentialResult) *health.HTTPProber {
	if omitted != verify.CredentialUntested {
		return p.anonymous
	}
	return p.http
}

// describe returns what package verify needs to know about a probe.
func (p *prober) describe(ctx context.Context, m *member, f responseFacts) verify.Probe {
	c := p.cluster
	id := m.upstream.ID
	r := f.result()
	liveness := f.path == "/livez" || f.path == "/livez/ping"
	credential := verify.CredentialOmitted
	if f.omitted == verify.CredentialUntested {
		credential = c.credentialResult(r, probeRequestsOf(ctx))
	}
	return verify.Probe{
		Result: r, Regular: !liveness || f.path == c.config.Load().HealthCheck.Path, Mismatch: p.mismatch(m, r),
		KnownHost: c.hosts.upstreams.Is(id), ListedHost: c.isListedHost(m),
		LastResort: m.retained && c.onlyRetainedLeft(),
		Down:       c.group.State(id) >= health.Down || c.group.LastResort(id),
		Credential: credential, CAIdentifies: c.caIdentifies(m),
	}
}

// send sends a probe's request. probeSent leaves out the identity check that follows, which can wait in a queue.
func (p *prober) send(ctx context.Context, sender *health.HTTPProber, m *member, t health.Target, path string, fresh bool) health.Result {
	if path == p.cluster.config.Load().HealthCheck.Path {
		m.probeSent.Store(new(time.Now()))
		defer m.probeSent.Store(nil)
	}
	return sender.Probe(ctx, t, path, fresh)
}

// processMayHaveEnded lists the probe results that end an address's verification. Timeout is not among
// them: a server that accepts connections but does not respond counts as slow, until it is DOWN.
var processMayHaveEnded = []health.ResultKind{
	health.Refused, health.Unreachable, health.ConnectTimeout, health.Certificate, health.Protocol,
}

// verify completes the identity check that goes with a probe. It closes the connections to an address of another
// cluster.
func (p *prober) verify(ctx context.Context, m *member, check *verify.Check, probe verify.Probe) identityFacts {
	c := p.cluster
	r := probe.Result
	if slices.Contains(processMayHaveEnded, r.Kind) {
		m.record.Invalidate(time.Now())
	}
	readUID, ownTimeout := check.SetProbe(probe, time.Now())
	if ownTimeout {
		var cancel context.CancelFunc
		ctx, cancel = context.WithCancel(context.WithoutCancel(ctx))
		defer cancel()
		defer c.tasks.onStop(cancel)()
	}
	throttled := false
	if readUID {
		uid, failure, credential := c.readUID(ctx, m)
		check.SetUID(uid, failure, credential, time.Now())
		throttled = failure.Throttled
	}
	err := c.finishCheck(m, check)
	if errors.Is(err, verify.ErrNoGrant) {
		err = c.hosts.explainNoGrant(m)
	}
	c.hosts.recordHostList(m, r, err == nil)
	if errors.As(err, new(verify.ForeignError)) {
		if r.Host != nil {
			c.metrics.HostRefused(c.name, admin.HostCluster)
		}
		c.closeForeign(m) // no transition follows a probe of /livez, or one for a write
	}
	current := c.member(m.upstream.ID)
	replaced := current != nil && current.record != m.record
	_, omits := m.record.OmitsCredential()
	return identityFacts{
		err:                 err,
		throttled:           throttled && !c.hasOtherVerified(m),
		outdated:            replaced || (probe.Credential == verify.CredentialOmitted && !omits),
		lacksOnlyCredential: m.record.LacksOnlyCredential(),
		personal:            c.personal,
	}
}

// onlyConnectingFails reports whether a probe could not connect, although the server has responded on an
// open connection since the probe began. The cause is then DNS, an egress proxy or a connection limit.
func onlyConnectingFails(ctx context.Context, m *member, r health.Result, began time.Time) bool {
	switch r.Kind {
	case health.ConnectTimeout, health.Unresolved, health.Unreachable, health.Reset, health.Protocol:
		pingPending := func() bool { return m.upstream.Connected() && ctx.Err() == nil && time.Since(began) < pingWait }
		for r.Unconnected && !m.upstream.ReceivedSince(began) && pingPending() {
			time.Sleep(pingWait / 10)
		}
		return r.Unconnected && m.upstream.ReceivedSince(began)
	default:
		return false
	}
}

// Forget implements health.Prober.
func (p *prober) Forget(id string) {
	p.cluster.hosts.forget(id)
	p.closeConnections(id)
}

func (p *prober) closeConnections(id string) {
	p.http.Forget(id)
	p.anonymous.Forget(id)
	p.storage.Forget(id)
}

// mismatch returns an error if a probe shows that an address is not what it was listed as.
func (p *prober) mismatch(m *member, r health.Result) error {
	switch {
	case r.Code == http.StatusLoopDetected:
		return verify.ForeignError{Err: verify.ErrLoop}
	case r.Host != nil && m.source == admin.SourceDiscovered && !m.advertised:
		return verify.ForeignError{Err: errors.New("was discovered as an API server, but is a kuberelay host")}
	case r.Host != nil:
		return p.cluster.hosts.checkClusterName(m, r.Host)
	case m.advertised && !m.listed && passedAuthentication(r):
		return verify.ForeignError{Err: errors.New(
			"was advertised as a kuberelay host, but does not respond as one: correct that host's advertiseURL")}
	}
	return nil
}
