package proxy

import (
	"context"
	"net/http"
	"strings"
	"time"

	"github.com/kuberelay/kuberelay/balancer"
	"github.com/kuberelay/kuberelay/proxy/stream"
	"github.com/kuberelay/kuberelay/proxy/target"
)

// follower knows how a stream goes on at another API server without an event, or
// a line, that is lost, doubled or out of order: see [stream.Watch].
type follower interface {
	// Query is for the next API server; ok is false if the stream cannot go on.
	Query(now time.Time) (query string, ok bool)
	// Plain has the next query be the client's own, and reports false if the last one was.
	Plain() bool
	// Answer takes an API server's headers, and Pass what was read of its body.
	Answer(contentType, contentEncoding string) bool
	Pass(buf []byte, full bool) (send []byte, rest int, err error)
	// Over reports whether a clean end of the body is the stream's end.
	Over(now time.Time) bool
	// Whole reports whether the client can read all that it has.
	Whole() bool
	// Resumable reports whether the stream can go on, once the client can read all.
	Resumable() bool
}

// newFollower returns the follower of a stream that may outlive its API server; nil
// for all other requests.
func newFollower(c *Cluster, a *ask) follower {
	if c.Resume == nil || !c.Resume() || a.kind != balancer.Watch || a.protocol != "" || a.r.Method != http.MethodGet {
		return nil
	}
	switch t := a.target; {
	case t.Verb == "watch" && (c.Groups.Own(t.Group, t.Version) || c.newGroup(t) != nil):
		if w := stream.NewWatch(a.r.URL.RawQuery, strings.Join(a.r.Header["Accept"], ","), a.start); w != nil {
			if t.Resource == "events" {
				w.Expiring()
			}
			return w
		}
	case t.Group == "" && t.Resource == "pods" && t.Subresource == "log":
		if l := stream.NewLog(a.r.URL.RawQuery); l != nil {
			return l
		}
	}
	return nil
}

// askPlainly sends the client's own query, if the API server may have refused what was
// added to that.
func (x *exchange) askPlainly() *failure {
	if x.follow == nil {
		return nil
	}
	switch x.at.resp.StatusCode {
	case http.StatusBadRequest, http.StatusNotAcceptable, http.StatusUnprocessableEntity, http.StatusNotImplemented:
		if x.follow.Plain() {
			x.at.discard(x.mode.outcome(x.at.Value(), x.at.verdict))
			x.out.query = "?" + x.r.URL.RawQuery
			return x.reach(time.Now())
		}
	}
	return nil
}

// refreshing is what [Groups] can also do if they are read from the cluster.
type refreshing interface {
	// Unknown reports whether only a refresh can tell who serves the group version.
	Unknown(group, version string) bool
	// RefreshSoon asks for a refresh, after which the channel is closed.
	RefreshSoon() <-chan struct{}
}

// newGroup returns the groups if the target's is newer than their last refresh; else nil.
func (c *Cluster) newGroup(t target.Target) refreshing {
	if groups, ok := c.Groups.(refreshing); ok && groups.Unknown(t.Group, t.Version) {
		return groups
	}
	return nil
}

// servesItself reports whether the API servers certainly serve the target themselves. An
// aggregated API may keep its versions in memory, and accept any after a restart.
func (c *Cluster) servesItself(ctx context.Context, t target.Target) bool {
	if groups := c.newGroup(t); groups != nil {
		ctx, cancel := context.WithTimeout(ctx, resumeHead)
		defer cancel()
		select {
		case <-groups.RefreshSoon():
		case <-ctx.Done():
		}
	}
	return c.Groups.Own(t.Group, t.Version)
}
