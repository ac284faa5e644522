package forward

import (
	"context"
	"sync/atomic"
	"time"

	"golang.org/x/time/rate"

	"github.com/kuberelay/kuberelay/auth"
	"github.com/kuberelay/kuberelay/balancer"
	"github.com/kuberelay/kuberelay/internal/hosts"
	"github.com/kuberelay/kuberelay/proxy/flight"
	"github.com/kuberelay/kuberelay/proxy/hedge"
	"github.com/kuberelay/kuberelay/proxy/share"
	"github.com/kuberelay/kuberelay/proxy/stream"
	"github.com/kuberelay/kuberelay/proxy/upstream"
)

// Credentials hand out the leases of one credential. They are safe for
// concurrent use.
type Credentials interface {
	// Lease returns a valid lease. It waits only where there is none.
	Lease(ctx context.Context) (*auth.Lease, error)
	// Refused returns another lease after an upstream answered 401 to l, or
	// an error if there is no newer one.
	Refused(ctx context.Context, l *auth.Lease) (*auth.Lease, error)
}

// Groups know which API groups a cluster serves. They are safe for concurrent
// use.
type Groups interface {
	// Lookup returns a group and a resource as metric labels: "other" for what
	// the cluster does not serve.
	Lookup(group, resource string) (groupLabel, resourceLabel string)
	// Aggregated reports whether an aggregated API server serves the group version.
	Aggregated(group, version string) bool
	// Own reports whether surely none does.
	Own(group, version string) bool
	// Learn notes that an aggregated API server serves the group version.
	Learn(group, version string)
}

// Cluster is what the data path needs of one cluster.
type Cluster struct {
	Name string
	// Pool has the cluster's upstreams, and says what is sent again. Required.
	Pool *balancer.Pool[*upstream.Upstream]
	// Credentials are the cluster's own. Required. Requests of shared listeners use
	// those of their grants instead.
	Credentials Credentials
	// Groups are required.
	Groups Groups
	// Resume reports whether watches and followed logs go on at another API server
	// when theirs is lost; nil: they end with it.
	Resume func() bool
	// Share says on which listeners identical watches read from one of Watches; nil: on none.
	Share   func() stream.Sharing
	Watches share.Hub
	// Hedge says when a late read is sent to a second API server; nil: never.
	Hedge func() hedge.Config
	// Hosts says which upstreams are other kuberelay hosts; nil: none.
	Hosts *hosts.Upstreams
	// ReadyServers returns the upstreams that are READY. Without it, [Source.KeepCaches] does nothing.
	ReadyServers func() []ReadyServer
	// Mark goes with each request, so that a request that comes back is recognised.
	Mark hosts.Mark
	// UserAgent is sent for clients that send none.
	UserAgent string
	Hooks     Hooks

	// Origin is the [upstream.Options.Origin] of new upstreams; nil: "".
	Origin func() string
	// ServerPath is the decoded path of the kubeconfig's server; nil: "".
	ServerPath func() string

	gets, lists hedge.Delay
	resumes     rate.Limiter // of streams that go on
	currents    currentVersions
	caches      watchCaches
	refused     atomic.Pointer[auth.Lease] // the last one for which a lookup got 401
	retired     atomic.Pointer[flight.EndedError]
}

// Retire refuses what is still sent here: the cluster was replaced or removed.
func (c *Cluster) Retire(why *flight.EndedError) { c.retired.Store(why) }

func (c *Cluster) origin() string {
	if c.Origin == nil {
		return ""
	}
	return c.Origin()
}

// Hooks report what the data path learns. They are called from many goroutines
// and must not block; each may be nil.
type Hooks struct {
	// Observe reports what an attempt shows about an upstream's health.
	Observe func(upstream string, o Observation, err error)
	// NoUpstream reports that a request has no upstream left to try.
	NoUpstream func()
	// Outlook returns why no upstream can be used, as a text for clients, and
	// whether waiting now or trying again soon may help.
	Outlook func() (why string, wait, retry bool)
	// Attempt reports each attempt's outcome and the time to its response headers,
	// which is negative if none came.
	Attempt func(upstream, outcome string, firstByte time.Duration)
	// Retry reports why a request is sent to another upstream.
	Retry func(reason string)
	// Resumed reports how a stream's way to another API server has ended, why it was
	// necessary, and how long it took: see admin's Resume constants.
	Resumed func(result, reason string, gap time.Duration)
	// Hedged reports how a read's second attempt has ended, or why there was none: won,
	// lost or denied.
	Hedged func(result string)
	// Mismatched reports that an upstream answered a request with another one's
	// answer. The client did not get it.
	Mismatched func(upstream string)
	// BudgetExhausted reports a retry that was not made for lack of budget.
	BudgetExhausted func()
}

// outlook asks the hook why no upstream can be used. While one can be, or
// without a hook, both waiting and coming back may help.
func (c *Cluster) outlook() (why string, wait, retry bool) {
	if f := c.Hooks.Outlook; f != nil && c.Pool.Eligible() == 0 {
		return f()
	}
	return "", true, true
}

func (c *Cluster) retried(v verdict) {
	if f := c.Hooks.Retry; f != nil {
		f(v.outcome)
	}
}

func (c *Cluster) hedged(result string) {
	if f := c.Hooks.Hedged; f != nil {
		f(result)
	}
}

func (c *Cluster) mismatched(u *upstream.Upstream) {
	if f := c.Hooks.Mismatched; f != nil {
		f(u.ID)
	}
}

// attempted reports how an attempt has ended, and when its response headers came.
func (c *Cluster) attempted(u *upstream.Upstream, v verdict, err error, headers time.Duration) {
	c.observe(u, v, err)
	if f := c.Hooks.Attempt; f != nil {
		f(u.ID, v.outcome, headers)
	}
	if v == verdictMismatched {
		c.mismatched(u)
	}
}

// observe tells health what an attempt showed.
func (c *Cluster) observe(u *upstream.Upstream, v verdict, err error) {
	if v.observe == ObserveNothing || c.Hooks.Observe == nil {
		return
	}
	c.Hooks.Observe(u.ID, v.observe, err)
}
