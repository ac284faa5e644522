package forward

import (
	"bytes"
	"errors"
	"net/http"
	"strings"
	"time"

	"github.com/kuberelay/kuberelay/balancer"
	"github.com/kuberelay/kuberelay/health"
	"github.com/kuberelay/kuberelay/proxy/flight"
)

// recordOutcome classifies the current attempt, and reports the outcome to the cluster and the tracer.
func (x *exchange) recordOutcome() {
	if x.attempt.err != nil {
		x.attempt.outcome = x.deadlineOf(x.attempt.sent).ignoreClientTimeout(classifyError(x.attempt.ctx, x.attempt.err))
	} else {
		x.attempt.latency = time.Since(x.attempt.sent)
		if all, own := x.hedgeDelays(); all != nil {
			all.note(own, x.attempt.sent, x.attempt.latency)
		}
		x.attempt.outcome = x.classifyResponse(x.attempt.resp)
		x.noteRefusal()
	}
	u := x.attempt.Value()
	if o := x.attempt.outcome; o != outcomeSharedWatch {
		if o.observe == health.Pass && !x.neededEtcd(x.attempt.resp) {
			o.observe = health.Alive
		}
		x.Cluster.attempted(u, x.Account.deferToProbe(u, o), x.attempt.err, x.attempt.latency)
	}
	transientError := x.attempt.resp != nil && Transient(x.attempt.resp.StatusCode)
	if x.attempt.outcome.lostResponse() || transientError {
		x.Cluster.Health.Failed(x.attempt.ID())
	}
	x.trace(&x.attempt, x.attempt.outcome, x.attempt.resp)
}

// neededEtcd reports whether the API server must have reached etcd for a response. Its caches can serve
// errors, reviews, watches, reads at a resource version, and the later pages of a list.
func (r *Request) neededEtcd(resp *http.Response) bool {
	if resp.StatusCode/100 != 2 || !r.Target.IsResource || r.Target.ReachesBeyond() || r.MayBeAggregated() {
		return false
	}
	if r.Kind == balancer.Write {
		return !r.safe()
	}
	return r.Kind == balancer.QuorumRead && !strings.Contains(r.HTTP.URL.RawQuery, "continue=")
}

// classifyResponse returns the outcome of a response. It handles the cases that depend on the
// credential, the API group or a host, and leaves the others to classifyStatus.
func (x *exchange) classifyResponse(resp *http.Response) outcome {
	if needsErrorBody(resp.StatusCode) {
		cancel := x.attempt.cancel // x.attempt may be another attempt when a late timer runs
		defer timeoutGuard.After(peekTime, func() { cancel(flight.ErrAbandoned) }).Stop()
	}
	if x.shared.joined {
		return outcomeSharedWatch
	}
	if RetryAfter(resp) > 0 && x.pauses(resp) {
		x.Cluster.noteRetryAfter(x.attempt.ID(), x.Account.Claim, resp)
	}
	if o, own := x.classifyHostError(resp); own {
		return o
	}
	switch {
	case resp.StatusCode == http.StatusUnauthorized && x.out.injected && x.refusesCredential(resp):
		x.noteRevocation(resp)
		return outcomeUnauthorized
	case resp.StatusCode == http.StatusForbidden && !x.isProxiedWrite(): // a pod may have acted before its 403
		if x.attempt.err = x.startingServerError(resp); x.attempt.err != nil { // without a retry, the client gets 503
			return outcomeStarting
		}
		if x.attempt.fallback {
			if _, starting := x.Cluster.Probes.Probe(x.attempt.ctx, x.attempt.ID()); starting {
				return outcomeStarting
			}
		}
	case resp.StatusCode == http.StatusServiceUnavailable && unavailableGroup(x.Target, resp):
		x.Cluster.Groups.Learn(x.Target.Group, x.Target.Version)
		return outcomeServerError
	case resp.StatusCode == http.StatusGatewayTimeout &&
		(x.HTTP.Method == http.MethodHead || x.deadlineOf(x.attempt.sent).passed()):
		return outcomeServerError // the cause is known without reading the body
	case Transient(resp.StatusCode) && resp.StatusCode != http.StatusInternalServerError && x.mayBeBackendError(resp):
		return x.classifyBackendError(resp)
	}
	return classifyStatus(x.Target, x.MayBeAggregated(), resp)
}

// isProxiedWrite reports whether the request is a write through a proxy subresource.
func (r *Request) isProxiedWrite() bool { return !r.safe() && r.isProxied() }

func (r *Request) isProxied() bool {
	return r.Target.Subresource == "proxy" || r.Target.Verb == "proxy"
}

var (
	errStarting   = errors.New("the API server is still starting")
	errForbidsAll = errors.New("the API server forbids kuberelay's credential even GET /api, as it does while it starts")
)

// startingServerError returns an error if a 403 forbids the grant's impersonation or the retry of a lost
// write, and the server may not have loaded its RBAC rules yet.
//
// The health checks cannot tell: until then the server also forbids /readyz, which they take as a
// pass. So the same server is asked for /api, which Kubernetes allows every authenticated user. If
// the rules have arrived since the 403, /readyz still shows that the server is starting.
func (x *exchange) startingServerError(resp *http.Response) error {
	if !x.followsLostWrite() && x.deniedImpersonator(resp) == nil {
		return nil
	}
	cancel := x.attempt.cancel
	defer timeoutGuard.After(peekTime, func() { cancel(flight.ErrAbandoned) }).Stop()
	// Only an authorizer's 403 shows that no webhook has seen a write.
	// Source: k8s.io/apiserver, pkg/endpoints/handlers/responsewriters/errors.go.
	if !bytes.Contains(peekBody(resp), []byte(`" cannot `)) || isDenial(resp) {
		return nil
	}
	get := func(path string) (status int, body []byte) {
		a := x.Cluster.Pool.Force(x.attempt.ID(), x.attempt.Value(), balancer.CachedRead)
		got, _ := x.Cluster.callAt(x.attempt.ctx, a, x.Lease, Call{ // on error, the client gets the 403
			Method: http.MethodGet, Path: path, Claim: x.Account.Claim, accept: "*/*",
		})
		return got.Status, got.Body
	}
	if status, _ := get("/api"); status == http.StatusForbidden {
		return errForbidsAll
	}
	_, checks := get("/readyz")
	if bytes.Contains(checks, []byte("[-]informer-sync ")) || bytes.Contains(checks, []byte("[-]poststarthook/")) {
		return errStarting
	}
	return nil
}

// trace reports the outcome of an attempt to the tracer. Neither a 4xx response nor a client
// that has left counts as a failure.
func (r *Request) trace(a *attempt, o outcome, resp *http.Response) {
	if r.Tracer != nil {
		r.Tracer.Outcome(a.Value(), o.label, o != outcomeOK && o != outcomeCancelled, resp)
	}
}
