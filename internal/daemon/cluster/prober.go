package cluster

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/health"
	"github.com/kuberelay/kuberelay/internal/daemon/verify"
	"github.com/kuberelay/kuberelay/internal/hosts"
	"github.com/kuberelay/kuberelay/internal/net/neterr"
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

// Probe implements health.Prober.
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
		m.upstream.Heard(began) // sends a ping, whose response onlyConnectingFails looks for
	}
	stop := c.router.probeRoute(ctx, t.ID, m)
	sender := p.http
	failure, anonymous := m.record.OmitsCredential()
	if anonymous {
		sender = p.anonymous
	}
	r := p.send(ctx, sender, m, t, path, fresh)
	if anonymous {
		r = interpretAnonymous(r, path, failure)
	}
	if !m.retained {
		r = c.hosts.onProbe(m, path, began, r)
	}
	stop()
	switch {
	case onlyConnectingFails(ctx, m, r, began):
		r.Kind = health.Local // this says nothing about the server
	case r.Kind == health.Credential && m.generation != c.kubeconfig.Endpoint().Generation:
		r.Kind = health.Local // the refused client certificate has been replaced meanwhile
		r.Err = errKubeconfigChanged
	case r.Kind == health.ConnectTimeout && m.proxy != nil:
		r.Err = errors.New("no connection through the egress proxy in time")
	case m.proxy != nil && (r.Kind == health.Refused || r.Kind == health.Unreachable):
		r.Err = fmt.Errorf("egress proxy %s: %w", m.proxy.Host, r.Err)
	case r.Kind == health.Local && neterr.Of(r.Err) == neterr.NoLocalAddress && strings.HasPrefix(t.ID, "["):
		r.Kind = health.Unreachable
		r.Err = errors.New("this host has no IPv6 address")
	}
	liveness := path == "/livez" || path == "/livez/ping"
	regular := !liveness || path == c.config.Load().HealthCheck.Path
	credential := verify.CredentialOmitted
	if !anonymous {
		credential = c.credentialResult(r, probeRequestsOf(ctx))
	}
	r = p.verify(ctx, m, check, verify.Probe{
		Result: r, Regular: regular, Mismatch: p.mismatch(m, r),
		KnownHost: c.hosts.upstreams.Is(t.ID), ListedHost: c.isListedHost(m),
		LastResort: m.retained && c.onlyRetainedLeft(),
		Down:       c.group.State(t.ID) >= health.Down || c.group.LastResort(t.ID),
		Credential: credential, CAIdentifies: c.caIdentifies(m),
	})
	if c.usage.causedByIdle(t.ID, r) {
		r.Kind = health.Local
		r.Err = errIdle
		return r
	}
	if !regular {
		return r
	}
	_, omitsNext := m.record.OmitsCredential()
	returned := r.Code != 0 && r.Kind != health.WrongCluster && c.group.State(t.ID) == health.Down
	if returned && omitsNext && !anonymous {
		// The server may still be starting, which only a probe without the credential can show.
		r.Kind = health.Local
		c.group.ProbeNow(t.ID)
		return r
	}
	p.readVersion(ctx, sender, t, m, r)
	if r.Kind == health.Pass {
		c.setRefusesCredential(m, anonymous && failure == verify.CredentialRefused, r.Reason(path))
	}
	if anonymous {
		c.retryCredential(m, failure)
	}
	return r
}

// send sends a probe's request. probeSent leaves out the identity check that follows, which can wait in a queue.
func (p *prober) send(ctx context.Context, sender *health.HTTPProber, m *member, t health.Target, path string, fresh bool) health.Result {
	if path == p.cluster.config.Load().HealthCheck.Path {
		m.probeSent.Store(time.Now())
		defer m.probeSent.Store(time.Time{})
	}
	return sender.Probe(ctx, t, path, fresh)
}

// processMayHaveEnded lists the probe results that end an address's verification. Timeout is not among
// them: a server that accepts connections but does not respond counts as slow, until it is DOWN.
var processMayHaveEnded = []health.ResultKind{
	health.Refused, health.Unreachable, health.ConnectTimeout, health.Certificate, health.Protocol,
}

// verify completes the identity check that goes with a probe. It returns the probe's result, turned into
// a failure if the member must not get requests.
func (p *prober) verify(ctx context.Context, m *member, check *verify.Check, probe verify.Probe) health.Result {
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
	if throttled && r.Kind == health.Pass && err != nil && !errors.Is(err, verify.ErrAwaitingPrimary) && !c.hasOtherVerified(m) {
		r.Code = http.StatusTooManyRequests // slows down the probes of all servers, which the failure would speed up
	}
	current := c.member(m.upstream.ID)
	replaced := current != nil && current.record != m.record // the kubeconfig changed during the probe
	_, omits := m.record.OmitsCredential()
	outdated := probe.Credential == verify.CredentialOmitted && !omits // the credential is in use again
	switch {
	case errors.As(err, new(verify.ForeignError)):
		if r.Host != nil {
			c.metrics.HostRefused(c.name, admin.HostCluster)
		}
		c.closeForeign(m) // no transition follows a probe of /livez, or one for a write
		r.Kind = health.WrongCluster
		r.Err = err
	case err == nil || r.Kind != health.Pass:
		return r
	case errors.Is(err, verify.ErrAwaitingPrimary), replaced, outdated:
		r.Kind = health.Local // this says nothing about the address
		r.Err = err
	case !c.personal && m.record.LacksOnlyCredential():
		r.Kind = health.Credential // it stays in the pool for passthrough listeners
		r.Err = err
	default:
		r.Kind = health.Unproved
		r.Err = err
	}
	return r
}

// onlyConnectingFails reports whether a probe could not connect, although the server has responded on an
// open connection since the probe began. The cause is then DNS, an egress proxy or a connection limit.
func onlyConnectingFails(ctx context.Context, m *member, r health.Result, began time.Time) bool {
	switch r.Kind {
	case health.ConnectTimeout, health.Unresolved, health.Unreachable, health.Reset, health.Protocol:
		pingPending := func() bool { return m.upstream.Connected() && ctx.Err() == nil && time.Since(began) < pingWait }
		for r.Unconnected && !m.upstream.Heard(began) && pingPending() {
			time.Sleep(pingWait / 10)
		}
		return r.Unconnected && m.upstream.Heard(began)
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
		return verify.ForeignError{Err: errors.New(hosts.LoopMessage)}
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
