package proxy

import (
	"context"
	"net/http"
	"sync/atomic"
	"time"

	"golang.org/x/time/rate"

	"github.com/kuberelay/kuberelay/auth"
	"github.com/kuberelay/kuberelay/balancer"
	"github.com/kuberelay/kuberelay/proxy/flight"
	"github.com/kuberelay/kuberelay/proxy/hedge"
	"github.com/kuberelay/kuberelay/proxy/share"
	"github.com/kuberelay/kuberelay/proxy/stream"
	"github.com/kuberelay/kuberelay/proxy/target"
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

// Hooks report what the data path learns. All are called on the request's goroutine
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
	// necessary, and how long it took: see the constants in follow.go.
	Resumed func(result, reason string, gap time.Duration)
	// Hedged reports how a read's second attempt has ended, or why there was none: see
	// the constants in hedge.go.
	Hedged func(result string)
	// Mismatched reports that an upstream answered a request with another one's
	// answer. The client did not get it.
	Mismatched func(upstream string)
	// BudgetExhausted reports a retry that was not made for lack of budget.
	BudgetExhausted func()
}

// Registry knows the requests in flight, and who makes them.
type Registry = flight.Registry[*Caller]

// Record is one finished request, for metrics and the access log.
type Record struct {
	Listener, Cluster string
	Client            string // peer address; "" on a unix socket
	Method            string
	Path              string // decoded; without the query, which may hold secrets
	Target            target.Target
	Group, Resource   string   // bounded for metric labels
	Code              int      // 0: the client left before an answer; see [StatusClientClosed]
	Upstream          string   // the last one tried
	Former            []string // the latest upstreams from which a stream went on at another one
	SharedWatch       string   // the Audit-ID of the last shared watch that it has read from
	Attempts          int
	Bytes             int64 // of the API server's response body
	Duration          time.Duration
	AuditID           string
	UserAgent         string
	Err               error // why an answer is ours or was cut short

	Caller      *Caller            // of a shared listener; nil: of a single one
	CloseReason flight.CloseReason // who ended it from outside; "": nobody
	Refused     Refused            // why it was not sent, after it had passed the gates
}

// StatusClientClosed stands for "the client left before the answer" in metrics,
// logs and audit events. Nobody is sent it.
//
// Source: nginx, ngx_http_request.h, NGX_HTTP_CLIENT_CLOSED_REQUEST.
const StatusClientClosed = 499

// Refused is why a request that passed the gates was not sent.
type Refused uint8

// The reasons.
const (
	RefusedNot        Refused = iota // it was sent
	RefusedCredential                // there was no credential, or the API server refused it
	RefusedAudit                     // its audit event could not be written
	RefusedPolicy                    // it is a write that needs more than the policy allows
)

// Denial is a request that was refused at the gates. It has no [Record].
type Denial struct {
	Reason string // one of admin's Denied constants
	Code   int
	Client string // "": not known
	Cause  string // the answer's message
	Err    error  // for the operator, not the client; often nil
}

// Recorder records requests. Its methods are called on the requests'
// goroutines, many at a time, and must neither block nor keep a [Record].
type Recorder interface {
	// Begin and End bracket a request to a cluster; a stream's kind is "watch",
	// "log" or "upgrade", a short request's "".
	Begin(cluster, kind string)
	End(kind string, r *Record)
	// Denied records a request that the gates refused.
	Denied(r *http.Request, d Denial)
}

// own reports whether surely no aggregated API server serves the target's group. A user who
// may not list apiservices knows that of few groups, and nobody of one that is new.
func (c *Cluster) own(t target.Target) bool { return t.Group == "" || c.Groups.Own(t.Group, t.Version) }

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

func (c *Cluster) resumed(result, reason string, gap time.Duration) {
	if f := c.Hooks.Resumed; f != nil {
		f(result, reason, gap)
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
