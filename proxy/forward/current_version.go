package forward

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/url"
	"path"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/kuberelay/kuberelay/balancer"
	"github.com/kuberelay/kuberelay/proxy/upstream"
)

// VersionAge is how long an API server's current resource version is reused for other watches.
const VersionAge = time.Second

// acceptMetadata asks for a list without the objects' contents.
const acceptMetadata = "application/json;as=PartialObjectMetadataList;g=meta.k8s.io;v=v1,application/json"

// CurrentVersion returns the resource version that the current attempt's API server has reached for
// the watched resource. The version was requested after since. It is 0 if the server refuses the
// request.
func (s *Source) CurrentVersion(since time.Time) (uint64, error) {
	x := &s.x
	ctx, cancel := context.WithTimeout(x.attempt.ctx, ResumeTimeout)
	defer cancel()
	// Each resource may have an etcd of its own: see --etcd-servers-overrides.
	of := versionKey{x.attempt.ID(), x.Target.Group, x.Target.Resource}
	return x.Cluster.versions.get(ctx, of, x.Account.Key, since, func() (uint64, error) {
		return x.newObjectList().version(ctx, x.Cluster, x.attempt.Value(), x.Sender.Connections(x.attempt.Value()))
	})
}

// objectList is a LIST request for at most one object of a watch's collection. It is sent with the
// watch's identity, and reads etcd's current state.
type objectList struct {
	collection, selector string
	header               http.Header // the watch's header, which must not be changed
	belowServerPath      bool        // the collection follows the path of the upstream's URL
	client               *balancer.Claim
}

// newObjectList returns the list for a watch that has just been sent.
func (x *exchange) newObjectList() objectList {
	collection, selector := x.collectionOf()
	return objectList{collection, selector, x.out.request.Header, x.out.base != "", x.Account.Claim}
}

// version sends the list request to an upstream, and returns the resource version of the result. It
// returns 0 if the request is refused.
func (l objectList) version(
	ctx context.Context, c *Cluster, u *upstream.Upstream, conns *upstream.Connections,
) (uint64, error) {
	send := func(query string) (uint64, error) {
		request := newGet(u, l.collection+query, l.header)
		request.Header["Accept"] = []string{acceptMetadata}
		if l.belowServerPath {
			request.Target = u.Path + request.Target
		}
		resp, err := c.sendOwn(ctx, l.client, u, conns, request)
		if err != nil {
			return 0, err
		}
		return listVersion(resp)
	}
	version, err := send("?limit=1")
	if version == 0 && err == nil && l.selector != "" {
		// The client may only be allowed to list one name, or one node's objects.
		return send("?limit=1&fieldSelector=" + url.QueryEscape(l.selector))
	}
	return version, err
}

// collectionOf returns the path and the field selector with which a watch's objects are listed.
func (r *Request) collectionOf() (escaped, selector string) {
	selector = r.HTTP.URL.Query().Get("fieldSelector")
	version := path.Join("/", r.Target.Group, r.Target.Version) + "/"
	if r.Target.Group == "" {
		version = "/api" + version
	}
	root, rest, legacy := strings.Cut(r.EscapedPath, version+"watch/")
	if !legacy {
		return r.EscapedPath, selector
	}
	rest = strings.TrimSuffix(rest, "/")
	if strings.Count(rest, "/")%2 == 1 { // [namespaces/NAMESPACE/]RESOURCE/NAME
		parent, name := path.Split(rest)
		name, _ = url.PathUnescape(name) // cannot fail: the listener has already decoded the path
		rest = strings.TrimSuffix(parent, "/")
		selector = "metadata.name=" + name
	}
	return root + version + rest, selector
}

// listVersion reads the resource version from the response to a list, and closes the body.
func listVersion(resp *http.Response) (uint64, error) {
	defer resp.Body.Close()
	if Transient(resp.StatusCode) {
		return 0, fmt.Errorf("list for the current resource version: HTTP %d", resp.StatusCode)
	}
	body, err := io.ReadAll(io.LimitReader(resp.Body, callLimit))
	var list struct {
		Metadata struct{ ResourceVersion string }
	}
	_ = json.Unmarshal(body, &list) // a body that is not a list yields version 0
	version, _ := strconv.ParseUint(list.Metadata.ResourceVersion, 10, 64)
	return version, err
}

// currentVersions lets the watches that are resumed at an API server share one request for a
// resource's current version. The zero value is ready to use.
type currentVersions struct {
	mu     sync.Mutex
	latest map[sharingKey]*versionRequest // guarded by mu
}

type versionKey struct{ upstream, group, resource string }

// sharingKey identifies the watches that share a request.
type sharingKey struct {
	versionKey
	client string // empty if all clients share it
}

type versionRequest struct {
	client  string // whose identity the request has
	began   time.Time
	done    chan struct{}
	version uint64 // valid once done is closed; 0 if the request failed or was refused
}

// get returns a version that was requested after since, by this caller or by another one. It waits
// at most VersionAge for another client's request, which API Priority and Fairness may have queued.
func (c *currentVersions) get(
	ctx context.Context, of versionKey, client string, since time.Time, ask func() (uint64, error),
) (version uint64, err error) {
	if recent := time.Now().Add(-VersionAge); recent.After(since) {
		since = recent
	}
	key := sharingKey{versionKey: of}
	for {
		r, own := c.request(key, client, since)
		if own {
			defer close(r.done)
			r.version, err = ask()
			return r.version, err
		}
		var overdue <-chan time.Time
		if r.client != client {
			overdue = time.After(VersionAge)
		}
		select {
		case <-r.done:
		case <-overdue:
			key.client = client
			continue
		case <-ctx.Done():
			return 0, ctx.Err()
		}
		if r.began.Before(since) {
			continue
		}
		if r.version > 0 {
			return r.version, nil
		}
		return ask() // the other caller's identity may lack permission to list
	}
}

// request returns a request that is in flight or recent enough. If there is none, it returns a new
// request and true, and the caller has to send that request.
func (c *currentVersions) request(key sharingKey, client string, since time.Time) (r *versionRequest, own bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if r = c.latest[key]; r != nil && (!r.finished() || !r.began.Before(since)) {
		return r, false
	}
	if c.latest == nil {
		c.latest = map[sharingKey]*versionRequest{}
	}
	maps.DeleteFunc(c.latest, func(_ sharingKey, r *versionRequest) bool { return r.expired() })
	r = &versionRequest{client: client, began: time.Now(), done: make(chan struct{})}
	c.latest[key] = r
	return r, true
}

func (r *versionRequest) expired() bool { return r.finished() && time.Since(r.began) > VersionAge }

func (r *versionRequest) finished() bool {
	select {
	case <-r.done:
		return true
	default:
		return false
	}
}
