package resume

import (
	"context"
	"net/http"
	"strings"
	"time"

	"github.com/kuberelay/kuberelay/proxy/forward"
	"github.com/kuberelay/kuberelay/proxy/stream"
)

// follower tracks a client's position in a stream, so that another API server can continue the
// stream without losing, repeating or reordering an event or a line. [stream.Watch] and
// [followedLog] implement it.
type follower interface {
	// Query returns the query for the next API server. ok is false if the stream cannot be resumed.
	Query(now time.Time) (query string, ok bool)
	// Plain makes the next query the client's original one. It returns false if the last query
	// already was.
	Plain() bool
	// Answer is called with the headers of an API server's response, and Pass with each piece of
	// its body.
	Answer(contentType, contentEncoding string) bool
	Pass(buf []byte, full bool) (send []byte, rest int, err error)
	// Over reports whether a clean end of the body is the stream's end.
	Over(now time.Time) bool
	// Whole reports whether the client has received only complete frames.
	Whole() bool
	// Resumable reports whether the stream can be resumed at a frame boundary.
	Resumable() bool
}

// canContinue reports whether a follower can read a response as the next part of its stream.
func canContinue(f follower, resp *http.Response) bool {
	return resp.StatusCode == http.StatusOK && f.Answer(resp.Header.Get("Content-Type"), resp.Header.Get("Content-Encoding"))
}

// newFollower returns a follower for a stream that may outlive its API server, and nil for any
// other stream.
func newFollower(r *forward.Request, source *forward.Source) follower {
	c := r.Cluster
	if !c.Settings().Streams.Resume || r.HTTP.Method != http.MethodGet {
		return nil
	}
	if r.Asked.FailsOver && r.Target.Verb == "watch" {
		if groups := groupsIfUnknown(r); groups != nil {
			groups.RefreshSoon() // the client asks a host about the group before it resumes the watch
		}
	}
	switch t := r.Target; {
	case t.Verb == "watch" && (c.Groups.Own(t.Group, t.Version) || groupsIfUnknown(r) != nil):
		if w := stream.NewWatch(r.HTTP.URL.RawQuery, strings.Join(r.HTTP.Header["Accept"], ","), r.Start); w != nil {
			if t.Resource == "events" {
				w.Expiring()
			}
			return w
		}
	case t.Group == "" && t.Resource == "pods" && t.Subresource == "log":
		if l := stream.NewLog(r.HTTP.URL.RawQuery); l != nil {
			return &followedLog{Log: l, source: source, container: r.HTTP.URL.Query().Get("container")}
		}
	}
	return nil
}

// refreshableGroups is implemented by a [forward.Groups] that is read from the cluster and can be refreshed.
type refreshableGroups interface {
	// Unknown reports whether a refresh is needed to tell who serves the group version.
	Unknown(group, version string) bool
	// Custom reports whether the group version belongs to a custom resource definition.
	Custom(group, version string) bool
	// RefreshSoon requests a refresh, and returns a channel that is closed after the refresh.
	RefreshSoon() <-chan struct{}
}

// groupsIfUnknown returns the cluster's groups if the request's group has appeared since their last
// refresh. Otherwise it returns nil.
func groupsIfUnknown(r *forward.Request) refreshableGroups {
	if groups, ok := r.Cluster.Groups.(refreshableGroups); ok && groups.Unknown(r.Target.Group, r.Target.Version) {
		return groups
	}
	return nil
}

// mayBeCustom reports whether the target is a custom resource, or may turn out to be one.
func mayBeCustom(r *forward.Request) bool {
	groups, ok := r.Cluster.Groups.(refreshableGroups)
	knownCustom := ok && groups.Custom(r.Target.Group, r.Target.Version)
	return knownCustom || groupsIfUnknown(r) != nil
}

// servedByAPIServer reports whether it is certain that the API servers serve the target themselves.
// Watches of an aggregated API are not resumed, because such an API may keep its resource versions
// in memory, and accept any version after a restart.
func servedByAPIServer(ctx context.Context, r *forward.Request) bool {
	if groups := groupsIfUnknown(r); groups != nil {
		ctx, cancel := context.WithTimeout(ctx, forward.ResumeTimeout)
		defer cancel()
		select {
		case <-groups.RefreshSoon():
		case <-ctx.Done():
		}
	}
	return r.Cluster.Groups.Own(r.Target.Group, r.Target.Version)
}
