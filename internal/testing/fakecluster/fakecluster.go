// Package fakecluster stands in for package cluster in tests of the data path. It does not import package
// forward, so that the tests inside that package can use it too.
package fakecluster

import (
	"context"
	"net/url"
	"sync/atomic"
	"time"

	"github.com/kuberelay/kuberelay/auth"
	"github.com/kuberelay/kuberelay/health"
	"github.com/kuberelay/kuberelay/proxy/steering"
	"github.com/kuberelay/kuberelay/proxy/upstream"
)

// Owner is a forward.Owner without health checks. Its zero value knows nothing and records nothing. A test sets
// the fields that it needs before its first request.
type Owner struct {
	Ready     []upstream.Ready
	Explained *upstream.Outage // if nil, requests wait, and clients retry
	OneServer bool             // all upstreams lead to the same API server

	OnFallback        func(tried []string) *upstream.Upstream
	OnStarting        func() (until time.Time, changed <-chan struct{})
	OnNoUpstream      func()
	OnRetried         func()
	OnBudgetExhausted func()
	OnHedged          func(result string)
	OnResumed         func(result, reason string, gap time.Duration)
	OnMoved           func(steering.Move)

	endpoint atomic.Pointer[auth.Endpoint]
}

var plainEndpoint = &auth.Endpoint{URL: new(url.URL), DisableCompression: true}

// SetOrigin makes the kubeconfig lead to another cluster. It may be called during requests.
func (o *Owner) SetOrigin(origin string) {
	e := *plainEndpoint
	e.Origin = origin
	o.endpoint.Store(&e)
}

// Endpoint returns a server without a path, for which compression is disabled.
func (o *Owner) Endpoint() *auth.Endpoint {
	if e := o.endpoint.Load(); e != nil {
		return e
	}
	return plainEndpoint
}

// ReadyServers returns Ready.
func (o *Owner) ReadyServers() []upstream.Ready { return o.Ready }

// Fallback calls OnFallback.
func (o *Owner) Fallback(tried []string) *upstream.Upstream {
	if o.OnFallback == nil {
		return nil
	}
	return o.OnFallback(tried)
}

// Outage returns Explained.
func (o *Owner) Outage(error) upstream.Outage {
	if o.Explained == nil {
		return upstream.Outage{Wait: true, Retry: true}
	}
	return *o.Explained
}

// HasHosts returns false.
func (*Owner) HasHosts() bool { return false }

// SameServer returns OneServer.
func (o *Owner) SameServer(_, _ string) bool { return o.OneServer }

// KeepsStreams returns false.
func (*Owner) KeepsStreams(string) bool { return false }

// RefusesOwnCredential returns false.
func (*Owner) RefusesOwnCredential(string) bool { return false }

// Arrive does nothing.
func (*Owner) Arrive(context.Context) {}

// Use does nothing.
func (*Owner) Use(string) {}

// Observe does nothing.
func (*Owner) Observe(string, health.ResultKind, error) {}

// Failed does nothing.
func (*Owner) Failed(string) {}

// StorageFailed does nothing.
func (*Owner) StorageFailed(string) {}

// NoUpstream calls OnNoUpstream.
func (o *Owner) NoUpstream() { call(o.OnNoUpstream) }

// Probe finds every upstream alive.
func (*Owner) Probe(context.Context, string) (alive, starting bool) { return true, false }

// AwaitBeforeSession does not wait.
func (*Owner) AwaitBeforeSession(context.Context, string) (waited bool) { return false }

// AwaitFirstProbes calls done once.
func (*Owner) AwaitFirstProbes(_ context.Context, _ time.Duration, done func() bool) { done() }

// Starting calls OnStarting.
func (o *Owner) Starting(string) (until time.Time, changed <-chan struct{}) {
	if o.OnStarting == nil {
		return time.Time{}, nil
	}
	return o.OnStarting()
}

// Attempted does nothing.
func (*Owner) Attempted(_, _ string, _ time.Duration) {}

// Retried calls OnRetried.
func (o *Owner) Retried(string) { call(o.OnRetried) }

// BudgetExhausted calls OnBudgetExhausted.
func (o *Owner) BudgetExhausted() { call(o.OnBudgetExhausted) }

// Hedged calls OnHedged.
func (o *Owner) Hedged(result string) {
	if o.OnHedged != nil {
		o.OnHedged(result)
	}
}

// Resumed calls OnResumed.
func (o *Owner) Resumed(result, reason string, gap time.Duration) {
	if o.OnResumed != nil {
		o.OnResumed(result, reason, gap)
	}
}

// Moved calls OnMoved.
func (o *Owner) Moved(m steering.Move) {
	if o.OnMoved != nil {
		o.OnMoved(m)
	}
}

// Mismatched does nothing.
func (*Owner) Mismatched(string) {}

func call(f func()) {
	if f != nil {
		f()
	}
}
