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

	"github.com/kuberelay/kuberelay/internal/http/h1"
	"github.com/kuberelay/kuberelay/internal/proxy/answer"
)

// VersionAge is for how long an API server's current version is used for other watches.
const VersionAge = time.Second

// acceptMetadata asks for a list without the objects' contents.
const acceptMetadata = "application/json;as=PartialObjectMetadataList;g=meta.k8s.io;v=v1,application/json"

// CurrentVersion returns the resource version that the present attempt's API server has reached
// for the watched resource, as of a time after since; 0 if the server refuses to say.
func (s *Source) CurrentVersion(since time.Time) (uint64, error) {
	x := &s.x
	ctx, cancel := context.WithTimeout(x.at.ctx, ResumeTimeout)
	defer cancel()
	// Each resource may have an etcd of its own: see --etcd-servers-overrides.
	of := versionKey{x.at.ID(), x.Target.Group, x.Target.Resource}
	return x.Cluster.currents.get(ctx, of, since, func() (uint64, error) { return currentVersion(ctx, x) })
}

// currentVersion lists one object of the watch's collection, as the watch's identity and
// from etcd's present state, and returns the list's version; 0 if the list is refused.
func currentVersion(ctx context.Context, x *exchange) (uint64, error) {
	collection, selector := collectionOf(x)
	version, err := listVersion(ctx, x, collection+"?limit=1")
	if version == 0 && err == nil && selector != "" { // a right may be for one name, or one node's objects
		return listVersion(ctx, x, collection+"?limit=1&fieldSelector="+url.QueryEscape(selector))
	}
	return version, err
}

// collectionOf returns the path and the field selector with which a watch's objects are listed.
func collectionOf(x *exchange) (escaped, selector string) {
	selector = x.HTTP.URL.Query().Get("fieldSelector")
	version := path.Join("/", x.Target.Group, x.Target.Version) + "/"
	if x.Target.Group == "" {
		version = "/api" + version
	}
	root, rest, legacy := strings.Cut(x.EscapedPath, version+"watch/")
	if !legacy {
		return x.out.base + x.EscapedPath, selector
	}
	rest = strings.TrimSuffix(rest, "/")
	if strings.Count(rest, "/")%2 == 1 { // [namespaces/NAMESPACE/]RESOURCE/NAME
		parent, name := path.Split(rest)
		name, _ = url.PathUnescape(name) // the listener has decoded the path
		rest, selector = strings.TrimSuffix(parent, "/"), "metadata.name="+name
	}
	return x.out.base + root + version + rest, selector
}

func listVersion(ctx context.Context, x *exchange, target string) (uint64, error) {
	header := x.out.request.Header.Clone()
	header["Accept"], header[answer.AuditIDHeader] = []string{acceptMetadata}, []string{answer.NewAuditID()}
	request := h1.Request{Method: http.MethodGet, Target: target, Host: x.out.request.Host, Header: header, Echo: answer.AuditIDHeader}
	resp, err := x.Cluster.sendOwn(ctx, x.at.Value(), x.Sender.Connections(x.at.Value()), &request)
	if err != nil {
		return 0, err
	}
	defer resp.Body.Close()
	if Transient(resp.StatusCode) {
		return 0, fmt.Errorf("list for the current resource version: HTTP %d", resp.StatusCode)
	}
	body, err := io.ReadAll(io.LimitReader(resp.Body, callLimit))
	var list struct {
		Metadata struct{ ResourceVersion string }
	}
	_ = json.Unmarshal(body, &list) // what is not a list has no version
	version, _ := strconv.ParseUint(list.Metadata.ResourceVersion, 10, 64)
	return version, err
}

// currentVersions lets the watches that go on at an API server share one request for a
// resource's current version. The zero value is ready.
type currentVersions struct {
	mu     sync.Mutex
	latest map[versionKey]*versionRequest // guarded by mu
}

type versionKey struct{ upstream, group, resource string }

type versionRequest struct {
	began   time.Time
	done    chan struct{}
	version uint64 // may be read after done; 0: the request has failed, or was refused
}

// get returns a version that was asked for after since, by the caller or by another one.
func (c *currentVersions) get(ctx context.Context, key versionKey, since time.Time, ask func() (uint64, error)) (version uint64, err error) {
	if recent := time.Now().Add(-VersionAge); recent.After(since) {
		since = recent
	}
	for {
		r, own := c.request(key, since)
		if own {
			defer close(r.done)
			r.version, err = ask()
			return r.version, err
		}
		select {
		case <-r.done:
		case <-ctx.Done():
			return 0, ctx.Err()
		}
		switch {
		case r.began.Before(since):
		case r.version > 0:
			return r.version, nil
		default: // the other one's identity may lack the right
			return ask()
		}
	}
}

// request returns the request that is under way or recent enough, or else a new one, which
// the caller has to send.
func (c *currentVersions) request(key versionKey, since time.Time) (r *versionRequest, own bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if r = c.latest[key]; r != nil && (!r.over() || !r.began.Before(since)) {
		return r, false
	}
	if c.latest == nil {
		c.latest = map[versionKey]*versionRequest{}
	}
	maps.DeleteFunc(c.latest, func(_ versionKey, r *versionRequest) bool { return r.over() && time.Since(r.began) > VersionAge })
	r = &versionRequest{began: time.Now(), done: make(chan struct{})}
	c.latest[key] = r
	return r, true
}

func (r *versionRequest) over() bool {
	select {
	case <-r.done:
		return true
	default:
		return false
	}
}
