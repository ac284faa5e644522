package forward

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"golang.org/x/time/rate"

	"github.com/kuberelay/kuberelay/auth"
	"github.com/kuberelay/kuberelay/balancer"
	"github.com/kuberelay/kuberelay/health"
	"github.com/kuberelay/kuberelay/internal/hosts"
	"github.com/kuberelay/kuberelay/internal/http/httpclient"
	"github.com/kuberelay/kuberelay/internal/run/fairshare"
	"github.com/kuberelay/kuberelay/proxy/flight"
	"github.com/kuberelay/kuberelay/proxy/hedge"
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

// Settings are the parts of a cluster's configuration that a reload changes while requests are in flight.
type Settings struct {
	// Streams says whether watches and followed logs continue at another API server when their server is lost,
	// and on which listeners identical watches read from one shared watch in [Cluster.Watches].
	Streams stream.Config
	// Hedge says when a late read is sent to a second API server.
	Hedge hedge.Config
}

// Cluster is what the data path needs to know about one cluster. Make it with [NewCluster], and change no field
// after the first request.
type Cluster struct {
	Name string
	// Pool has the cluster's upstreams and the settings for retries.
	Pool *balancer.Pool[*upstream.Upstream]
	// Credentials provide the cluster's own credential, and are required. Requests on shared
	// listeners use the credentials of their grants instead.
	Credentials Credentials
	// Groups are required.
	Groups  Groups
	Watches share.Hub
	// Hosts says which upstreams are other kuberelay hosts. It is nil if none are.
	Hosts *hosts.Upstreams
	// Mark is added to each request to detect forwarding loops.
	Mark hosts.Mark
	// UserAgent is sent for clients that send none.
	UserAgent string

	// The roles of the cluster's [Owner].
	Upstreams Upstreams
	Health    Health
	Probes    Probes
	Recorder  Recorder

	// Steering remembers the servers' errors.
	Steering steering.Table

	settings    atomic.Pointer[Settings]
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
}

// NewCluster returns a cluster that neither resumes, shares nor hedges until [Cluster.Configure] says so.
func NewCluster(name string, pool *balancer.Pool[*upstream.Upstream], owner Owner) *Cluster {
	c := &Cluster{Name: name, Pool: pool, Upstreams: owner, Health: owner, Probes: owner, Recorder: owner}
	c.Configure(Settings{Streams: stream.Config{Share: stream.ShareOff}, Hedge: hedge.Config{After: hedge.Off}})
	return c
}

// Configure replaces the settings, for requests in flight too.
func (c *Cluster) Configure(s Settings) { c.settings.Store(&s) }

// Settings returns the current settings.
func (c *Cluster) Settings() Settings { return *c.settings.Load() }

// Retire makes the cluster refuse all further attempts, after a reload has replaced or removed it.
func (c *Cluster) Retire(why *flight.EndedError) { c.retired.Store(why) }

// Fallback begins a fallback attempt: one at the kubeconfig's server, whatever its health, for a
// request that the balancer cannot place. ok is false if the request must not go there.
func (c *Cluster) Fallback(r balancer.Request) (a balancer.Attempt[*upstream.Upstream], ok bool) {
	if r.Own && c.Pool.AllPausedFor(r.Claim) {
		return a, false
	}
	u := c.Upstreams.Fallback(r.Tried)
	if u == nil {
		return a, false
	}
	if r.Own && c.Pool.PausedFor(u.ID, r.Claim) {
		return a, false
	}
	return c.Pool.Force(u.ID, u, r.Kind), true
}

func (c *Cluster) hasReady() bool { return len(c.Upstreams.ReadyServers()) > 0 }

// outage adjusts [Upstreams.Outage] to the pool. While an upstream is eligible, the request may wait, and the health
// states explain its failure only if that upstream was declined.
func (c *Cluster) outage(lastErr error) upstream.Outage {
	o := c.Upstreams.Outage(lastErr)
	if c.Pool.Eligible() == 0 {
		return o
	}
	if !errors.As(lastErr, new(httpclient.DeclinedError)) {
		o.States = ""
	}
	o.Wait = true
	return o
}

// attempted reports an attempt's outcome and the time until its response headers.
func (c *Cluster) attempted(u *upstream.Upstream, o outcome, err error, latency time.Duration) {
	c.observe(u, o, err)
	c.Recorder.Attempted(u.ID, o.label, latency)
	if o == outcomeMismatched {
		c.Recorder.Mismatched(u.ID)
	}
}

// observe reports an outcome to the health checks, if it shows anything.
func (c *Cluster) observe(u *upstream.Upstream, o outcome, err error) {
	if o.observe != health.Unprobed {
		c.Health.Observe(u.ID, o.observe, err)
	}
}
