package resume

import (
	"context"
	"net/http"
	"strings"
	"time"

	"github.com/kuberelay/kuberelay/internal/proxy/forward"
	"github.com/kuberelay/kuberelay/proxy/stream"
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
// for all other streams.
func newFollower(r *forward.Request) follower {
	c := r.Cluster
	if !resumes(c) || r.HTTP.Method != http.MethodGet {
		return nil
	}
	if r.Asked.FailsOver && r.Target.Verb == "watch" {
		if groups := newGroup(r); groups != nil {
			groups.RefreshSoon() // the client will ask this host or another before it resumes the watch
		}
	}
	switch t := r.Target; {
	case t.Verb == "watch" && (c.Groups.Own(t.Group, t.Version) || newGroup(r) != nil):
		if w := stream.NewWatch(r.HTTP.URL.RawQuery, strings.Join(r.HTTP.Header["Accept"], ","), r.Start); w != nil {
			if t.Resource == "events" {
				w.Expiring()
			}
			return w
		}
	case t.Group == "" && t.Resource == "pods" && t.Subresource == "log":
		if l := stream.NewLog(r.HTTP.URL.RawQuery); l != nil {
			return l
		}
	}
	return nil
}

// resumes reports whether the cluster's streams may outlive their API server.
func resumes(c *forward.Cluster) bool { return c.Resume != nil && c.Resume() }

// refreshing is what [forward.Groups] can also do if they are read from the cluster.
type refreshing interface {
	// Unknown reports whether only a refresh can tell who serves the group version.
	Unknown(group, version string) bool
	// Custom reports whether the group version is one of custom resources.
	Custom(group, version string) bool
	// RefreshSoon asks for a refresh, after which the channel is closed.
	RefreshSoon() <-chan struct{}
}

// newGroup returns the groups if the request's group is newer than their last refresh; else nil.
func newGroup(r *forward.Request) refreshing {
	if groups, ok := r.Cluster.Groups.(refreshing); ok && groups.Unknown(r.Target.Group, r.Target.Version) {
		return groups
	}
	return nil
}

// mayBeCustom reports whether the target is a custom resource, or may turn out to be one.
func mayBeCustom(r *forward.Request) bool {
	groups, ok := r.Cluster.Groups.(refreshing)
	return ok && groups.Custom(r.Target.Group, r.Target.Version) || newGroup(r) != nil
}

// servesItself reports whether the API servers certainly serve the target themselves. An
// aggregated API may keep its versions in memory, and accept any after a restart.
func servesItself(ctx context.Context, r *forward.Request) bool {
	if groups := newGroup(r); groups != nil {
		ctx, cancel := context.WithTimeout(ctx, forward.ResumeTimeout)
		defer cancel()
		select {
		case <-groups.RefreshSoon():
		case <-ctx.Done():
		}
	}
	return r.Cluster.Groups.Own(r.Target.Group, r.Target.Version)
}
