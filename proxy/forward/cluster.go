package forward

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"golang.org/x/time/rate"

	"github.com/kuberelay/kuberelay/auth"
	"github.com/kuberelay/kuberelay/balancer"
	"github.com/kuberelay/kuberelay/internal/hosts"
	"github.com/kuberelay/kuberelay/internal/http/httpclient"
	"github.com/kuberelay/kuberelay/internal/run/fairshare"
	"github.com/kuberelay/kuberelay/proxy/flight"
	"github.com/kuberelay/kuberelay/proxy/hedge"
	"github.com/kuberelay/kuberelay/proxy/localreply"
	"github.com/kuberelay/kuberelay/proxy/share"
	"github.com/kuberelay/kuberelay/proxy/steering"
	"github.com/kuberelay/kuberelay/proxy/stream"
	"github.com/kuberelay/kuberelay/proxy/upstream"
)

// Credentials provide the leases of one credential. Implementations are safe for concurrent use.
type Credentials interface {
	// Lease returns a valid lease. It blocks only if no valid lease is at hand.
	Lease(ctx context.Context) (*auth.Lease, error)
	// Refused returns another lease after an upstream responded 401 to l, or
	// an error if there is no newer one.
	Refused(ctx context.Context, l *auth.Lease) (*auth.Lease, error)
}

// Groups knows which API groups a cluster serves. Implementations are safe for concurrent use.
type Groups interface {
	// Lookup returns the metric labels for a group and a resource. The label is "other" for a group
	// or resource that the cluster does not serve.
	Lookup(group, resource string) (groupLabel, resourceLabel string)
	// Aggregated reports whether an aggregated API server serves the group version.
	Aggregated(group, version string) bool
	// Own reports whether it is certain that no aggregated API server serves the group version.
	Own(group, version string) bool
	// Learn notes that an aggregated API server serves the group version.
	Learn(group, version string)
}

// Cluster is what the data path needs to know about one cluster.
type Cluster struct {
	Name string
	// Pool has the cluster's upstreams and the settings for retries. It is required.
	Pool *balancer.Pool[*upstream.Upstream]
	// Credentials provide the cluster's own credential, and are required. Requests on shared
	// listeners use the credentials of their grants instead.
	Credentials Credentials
	// Groups are required.
	Groups Groups
	// Resume reports whether watches and followed logs continue at another API server when their
	// server is lost. If Resume is nil, they end with their server.
	Resume func() bool
	// Share says on which listeners identical watches read from one shared watch in Watches. If
	// Share is nil, no watches are shared.
	Share   func() stream.Sharing
	Watches share.Hub
	// Hedge says when a late read is sent to a second API server. If Hedge is nil, no read is
	// hedged.
	Hedge func() hedge.Config
	// Hosts says which upstreams are other kuberelay hosts. It is nil if none are.
	Hosts *hosts.Upstreams
	// ReadyServers returns the upstreams that are READY. Without it, [Source.KeepCaches] does nothing.
	ReadyServers func() []ReadyServer
	// Mark is added to each request to detect forwarding loops.
	Mark hosts.Mark
	// UserAgent is sent for clients that send none.
	UserAgent string
	Hooks     Hooks

	// Origin returns the [upstream.Options.Origin] of new upstreams. If Origin is nil, the origin
	// is empty.
	Origin func() string
	// ServerPath returns the decoded path of the kubeconfig's server URL. If ServerPath is nil, the
	// path is empty.
	ServerPath func() string

	gets, lists sharedDelay
	lostHedges  lostHedges
	configured  balancer.Claim  // shared by calls that have a configured credential, but no client
	resumes     rate.Limiter    // limits the rate at which streams are resumed
	waiting     fairshare.Usage // requests that wait for an upstream
	versions    currentVersions
	caches      watchCaches
	refused     atomic.Pointer[auth.Lease] // the last lease for which a lookup got 401
	refusals    refusals
	retired     atomic.Pointer[flight.EndedError]

	steering      steering.Table
	steeringHooks SteeringHooks
	keepsStreams  func(upstream string) bool
	refusesOwn    func(upstream string) bool // see [SetRefusesOwn]
	viaHosts      func() bool                // see [SetViaHosts]
	namesHosts    func() bool                // see [SetNamesHosts]
	compresses    func() bool                // see [SetCompresses]
	probes        ProbeHooks
}

// SetKeepsStreams gives c a function that reports whether a draining upstream keeps its streams. Without
// it, none does. Call it before the first request.
func SetKeepsStreams(c *Cluster, keeps func(upstream string) bool) { c.keepsStreams = keeps }

// SetViaHosts gives c a function that reports whether its upstreams are kuberelay hosts, even while all are down.
// Call it before the first request.
func SetViaHosts(c *Cluster, viaHosts func() bool) { c.viaHosts = viaHosts }

// SetNamesHosts gives c a function that reports whether messages call its upstreams kuberelay hosts.
// Without it, they call them API servers. Call it before the first request.
func SetNamesHosts(c *Cluster, namesHosts func() bool) { c.namesHosts = namesHosts }

// noUpstream returns the response to a request for which no upstream can be used.
func (c *Cluster) noUpstream(detail string) localreply.Status {
	if c.namesHosts != nil && c.namesHosts() {
		return localreply.NoHost(detail)
	}
	return localreply.NoUpstream(detail)
}

// Retire makes the cluster refuse all further attempts, after a reload has replaced or removed it.
func (c *Cluster) Retire(why *flight.EndedError) { c.retired.Store(why) }

func (c *Cluster) origin() string {
	if c.Origin == nil {
		return ""
	}
	return c.Origin()
}

// Hooks report what the data path learns. They are called from many goroutines. Only those
// with a context may block. Each hook may be nil.
type Hooks struct {
	// Arrive is called for each client request, before any other use of the cluster.
	Arrive func(ctx context.Context)
	// Use is called before each attempt for a client. If it returns true, the upstream is chosen again.
	// That result is deprecated: kuberelay's own hook only records the use, and always returns false.
	Use func(ctx context.Context, upstream string, write bool) (waited bool)
	// LastTry returns the fallback upstream for a request that the balancer cannot place, or nil if there
	// is none. It skips the upstreams in tried.
	LastTry func(tried []string) *upstream.Upstream
	// Examine probes an upstream that has failed a request. It reports whether the upstream passes,
	// and whether it is still starting.
	Examine func(ctx context.Context, upstream string) (alive, starting bool)
	// Observe reports what an attempt shows about an upstream's health.
	Observe func(upstream string, o Observation, err error)
	// NoUpstream reports that a request has no upstream left to try.
	NoUpstream func()
	// Outlook explains to clients why no upstream can be used. wait says whether holding the
	// request may help, and retry whether the client should try again soon.
	Outlook func() (why string, wait, retry bool)
	// Attempt reports each attempt's outcome and the time until its response headers. The time is
	// negative if no headers arrived.
	Attempt func(upstream, label string, firstByte time.Duration)
	// Retry reports why a request is sent to another upstream.
	Retry func(reason string)
	// Resumed reports the result of an attempt to resume a stream, why the stream lost its API
	// server, and how long the stream was interrupted. The values are the Resume constants of
	// package admin.
	Resumed func(result, reason string, gap time.Duration)
	// Hedged reports the result of a hedge: won, lost, or denied if the hedge was not sent.
	Hedged func(result string)
	// Mismatched reports that an upstream responded to a request with the response to another request.
	// The client did not get that response.
	Mismatched func(upstream string)
	// BudgetExhausted reports a retry that was not made for lack of budget.
	BudgetExhausted func()
}

// LastTry begins a fallback attempt: one at the kubeconfig's server, whatever its health, for a
// request that the balancer cannot place. ok is false if the request must not go there.
func (c *Cluster) LastTry(r balancer.Request) (a balancer.Attempt[*upstream.Upstream], ok bool) {
	if c.Hooks.LastTry == nil {
		return a, false
	}
	if r.Own && c.Pool.AllPausedFor(r.Claim) {
		return a, false
	}
	u := c.Hooks.LastTry(r.Tried)
	if u == nil {
		return a, false
	}
	if r.Own && c.Pool.PausedFor(u.ID, r.Claim) {
		return a, false
	}
	return c.Pool.Force(u.ID, u, r.Kind), true
}

// Arrive calls [Hooks.Arrive].
func (c *Cluster) Arrive(ctx context.Context) {
	if c.Hooks.Arrive != nil {
		c.Hooks.Arrive(ctx)
	}
}

func (c *Cluster) hasReady() bool { return c.ReadyServers != nil && len(c.ReadyServers()) > 0 }

func (c *Cluster) probe(ctx context.Context, upstream string) (alive, starting bool) {
	if c.Hooks.Examine == nil {
		return true, false
	}
	return c.Hooks.Examine(ctx, upstream)
}

// outlook calls [Hooks.Outlook] for a request whose last attempt has failed with lastErr, which may be nil. While an
// upstream is eligible, the request may wait, and the health states explain its failure only if that upstream was declined.
func (c *Cluster) outlook(lastErr error) (why string, wait, retry bool) {
	if c.Hooks.Outlook == nil {
		return "", true, true
	}
	why, wait, retry = c.Hooks.Outlook()
	if c.Pool.Eligible() == 0 {
		return why, wait, retry
	}
	if !errors.As(lastErr, new(httpclient.DeclinedError)) {
		why = ""
	}
	return why, true, retry
}

func (c *Cluster) retried(reason string) {
	if f := c.Hooks.Retry; f != nil {
		f(reason)
	}
}

func (c *Cluster) hedged(result string) {
	if f := c.Hooks.Hedged; f != nil {
		f(result)
	}
}

func (c *Cluster) failed(upstream string) {
	if f := c.steeringHooks.Failed; f != nil {
		f(upstream)
	}
}

func (c *Cluster) mismatched(u *upstream.Upstream) {
	if f := c.Hooks.Mismatched; f != nil {
		f(u.ID)
	}
}

// attempted reports an attempt's outcome and the time until its response headers to the hooks.
func (c *Cluster) attempted(u *upstream.Upstream, o outcome, err error, latency time.Duration) {
	c.observe(u, o, err)
	if f := c.Hooks.Attempt; f != nil {
		f(u.ID, o.label, latency)
	}
	if o == outcomeMismatched {
		c.mismatched(u)
	}
}

// observe reports an outcome to the health checks (passive health checking).
func (c *Cluster) observe(u *upstream.Upstream, o outcome, err error) {
	if f := c.Hooks.Observe; f != nil && o.observe != ObserveNothing {
		f(u.ID, o.observe, err)
	}
}
