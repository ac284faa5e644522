package forward

import (
	"context"
	"time"

	"github.com/kuberelay/kuberelay/auth"
	"github.com/kuberelay/kuberelay/health"
	"github.com/kuberelay/kuberelay/proxy/steering"
	"github.com/kuberelay/kuberelay/proxy/upstream"
)

// Owner discovers and probes the upstreams of a [Cluster]. Package cluster implements it. Its methods are
// called from many goroutines, and only those with a context may block.
type Owner interface {
	Upstreams
	Health
	Probes
	Recorder
}

// Upstreams says what is known about a cluster's upstreams, beyond what the balancer knows.
type Upstreams interface {
	// Endpoint returns the kubeconfig's current connection parameters.
	Endpoint() *auth.Endpoint
	// ReadyServers returns the upstreams that are READY.
	ReadyServers() []upstream.Ready
	// Fallback returns the upstream for a request that the balancer cannot place, or nil if there is none.
	// It skips the upstreams in tried.
	Fallback(tried []string) *upstream.Upstream
	// Outage explains why no upstream can be used, to a request whose last attempt has failed with lastErr, which
	// may be nil.
	Outage(lastErr error) upstream.Outage
	// HasHosts reports whether the upstreams are kuberelay hosts, even while all are down.
	HasHosts() bool
	// SameServer reports whether two upstreams are known to lead to one API server.
	SameServer(a, b string) bool
	// KeepsStreams reports whether a draining upstream keeps its streams.
	KeepsStreams(id string) bool
	// RefusesOwnCredential reports whether a READY server refuses the cluster's own credential, and is probed
	// without it.
	RefusesOwnCredential(id string) bool
}

// Health is told what requests show about the upstreams (passive health checking), and that they are in use.
type Health interface {
	// Arrive is called for each client request, before any other use of the cluster.
	Arrive(ctx context.Context)
	// Use is called before each attempt for a client.
	Use(id string)
	// Observe reports what an attempt shows about an upstream's health.
	Observe(id string, kind health.ResultKind, err error)
	// Failed reports a 5xx, a 429, a lost connection, a timeout or a lost hedge, whoever has caused it.
	Failed(id string)
	// StorageFailed reports that such a 5xx names an error of etcd.
	StorageFailed(id string)
	// NoUpstream reports that a request has no upstream left to try.
	NoUpstream()
}

// Probes let a request wait for active health checks.
type Probes interface {
	// Probe probes an upstream that has failed a request. It reports whether the upstream passes, and whether
	// it is still starting.
	Probe(ctx context.Context, id string) (alive, starting bool)
	// AwaitBeforeSession is called before an exec session or a port forward begins at an upstream. It reports
	// whether it has waited, in which case the upstream is chosen again.
	AwaitBeforeSession(ctx context.Context, id string) (waited bool)
	// AwaitFirstProbes waits until done returns true, all servers have been probed once, or waitLimit has passed.
	AwaitFirstProbes(ctx context.Context, waitLimit time.Duration, done func() bool)
	// Starting returns until when a request may wait for servers that a new process is still finding and
	// verifying, and a channel that is closed when that has progressed. The time is zero if there are none.
	Starting(except string) (until time.Time, changed <-chan struct{})
}

// Recorder turns what forwarding does into metrics, log lines and events.
type Recorder interface {
	// Attempted reports each attempt's outcome and the time until its response headers. The time is negative
	// if no headers arrived.
	Attempted(id, outcome string, firstByte time.Duration)
	// Retried reports why a request is sent to another upstream.
	Retried(reason string)
	// BudgetExhausted reports a retry that was not made for lack of budget.
	BudgetExhausted()
	// Hedged reports the result of a hedge: won, lost, or denied if the hedge was not sent.
	Hedged(result string)
	// Resumed reports the result of an attempt to resume a stream, why the stream lost its API server, and how
	// long the stream was interrupted. The values are the Resume constants of package admin.
	Resumed(result, reason string, gap time.Duration)
	// Moved reports that a client has moved to another server.
	Moved(m steering.Move)
	// Mismatched reports that an upstream responded to a request with the response to another request. The
	// client did not get that response.
	Mismatched(id string)
}
