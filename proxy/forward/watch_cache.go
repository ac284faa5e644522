package forward

import (
	"cmp"
	"context"
	"maps"
	"net/http"
	"sync"
	"time"

	"github.com/kuberelay/kuberelay/auth"
	"github.com/kuberelay/kuberelay/auth/header"
	"github.com/kuberelay/kuberelay/internal/run/backoff"
	"github.com/kuberelay/kuberelay/internal/run/guard"
	"github.com/kuberelay/kuberelay/proxy/upstream"
)

// An API server starts the watch cache of a custom resource at the first request for that resource,
// and refuses watches from earlier versions. A watch can therefore be resumed only at a server that
// was asked for the resource early enough. So while a custom resource is watched, kuberelay lists
// one object of it at each of the other READY servers.
//
// Source: k8s.io/apiextensions-apiserver, getOrCreateServingInfoFor in
// pkg/apiserver/customresource_handler.go.

const (
	// cacheRenewal is how often a list is repeated although the server has not restarted. The
	// repetition is needed because a server also drops the cache when the resource's definition
	// changes.
	cacheRenewal = 10 * time.Minute
	// cacheRetry is the minimum time between two lists of one resource at one server. It doubles
	// after each failure, up to cacheRenewal.
	cacheRetry = 2 * time.Second
	// cachePause is the time between any two lists of one cluster.
	cachePause = 20 * time.Millisecond
	// cacheTick is how often the servers are checked for restarts.
	cacheTick = 500 * time.Millisecond
)

// watchCaches keeps the watch caches of watched custom resources running at a cluster's servers.
// It has a goroutine only while there is such a watch. The zero value is ready.
type watchCaches struct {
	mu      sync.Mutex
	watches map[groupResource]map[*cacheUser]struct{} // guarded by mu
	lists   map[versionKey]cacheList                  // guarded by mu
	stop    context.CancelFunc                        // guarded by mu; ends the goroutine
}

type groupResource struct{ group, resource string }

// cacheUser is an open watch of a custom resource.
type cacheUser struct {
	groupResource
	upstream string // the upstream that serves the watch
	// list lists one object at a server, with the watch's identity, and reports whether that worked.
	list func(context.Context, *upstream.Upstream) bool
}

// cacheList is the latest list of one resource at one server.
type cacheList struct {
	sent     time.Time
	restarts int           // the server's upstream.Ready.Restarts when the list was sent
	backoff  time.Duration // 0 if the list succeeded
}

// due reports whether the list has to be sent again.
func (l cacheList) due(restarts int) bool {
	if restarts != l.restarts {
		return time.Since(l.sent) >= cacheRetry
	}
	return time.Since(l.sent) >= cmp.Or(l.backoff, cacheRenewal)
}

var watchCacheGuard = guard.At("start of watch caches")

// add registers an open watch, until the returned func is called.
func (c *watchCaches) add(user *cacheUser, ready func() []upstream.Ready) (remove func()) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.watches == nil {
		c.watches = map[groupResource]map[*cacheUser]struct{}{}
		c.lists = map[versionKey]cacheList{}
	}
	if len(c.watches) == 0 {
		var ctx context.Context
		ctx, c.stop = context.WithCancel(context.Background())
		watchCacheGuard.GoLoop(ctx, func() { c.run(ctx, ready) })
	}
	if c.watches[user.groupResource] == nil {
		c.watches[user.groupResource] = map[*cacheUser]struct{}{}
	}
	c.watches[user.groupResource][user] = struct{}{}
	return func() { c.remove(user) }
}

func (c *watchCaches) remove(user *cacheUser) {
	c.mu.Lock()
	defer c.mu.Unlock()
	users := c.watches[user.groupResource]
	delete(users, user)
	if len(users) == 0 {
		delete(c.watches, user.groupResource)
	}
	if len(c.watches) == 0 {
		c.stop()
	}
}

// run sends the lists that are due, one at a time, until ctx ends.
func (c *watchCaches) run(ctx context.Context, ready func() []upstream.Ready) {
	timer := time.NewTimer(0)
	defer timer.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-timer.C:
		}
		user, server := c.next(ready())
		if user == nil {
			timer.Reset(cacheTick)
			continue
		}
		c.note(user, server, user.list(ctx, server.Upstream))
		timer.Reset(cachePause)
	}
}

// next returns a watch whose resource has to be listed at a server, or nil if no list is due. It
// takes an arbitrary watch of each resource, so that an identity that may not list is not tried for
// ever.
func (c *watchCaches) next(servers []upstream.Ready) (*cacheUser, upstream.Ready) {
	c.mu.Lock()
	defer c.mu.Unlock()
	maps.DeleteFunc(c.lists, func(_ versionKey, l cacheList) bool { return time.Since(l.sent) > 2*cacheRenewal })
	for resource, users := range c.watches {
		for user := range users {
			for _, server := range servers {
				key := versionKey{server.ID, resource.group, resource.resource}
				switch {
				case server.ID == user.upstream: // the watch itself keeps the cache running
					c.lists[key] = cacheList{sent: time.Now(), restarts: server.Restarts}
				case c.lists[key].due(server.Restarts):
					return user, server
				}
			}
			break
		}
	}
	return nil, upstream.Ready{}
}

func (c *watchCaches) note(user *cacheUser, server upstream.Ready, worked bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	key := versionKey{server.ID, user.group, user.resource}
	list := cacheList{sent: time.Now(), restarts: server.Restarts}
	if !worked {
		list.backoff = backoff.Next(c.lists[key].backoff, cacheRetry, cacheRenewal)
	}
	c.lists[key] = list
}

// KeepCaches makes the other API servers keep a watch cache for the current attempt's custom
// resource, until the attempt ends. It does nothing if the upstreams are kuberelay hosts, which do
// this themselves.
func (s *Source) KeepCaches() {
	x := &s.x
	if c := x.Cluster; !c.Hosts.Any() {
		user := &cacheUser{groupResource{x.Target.Group, x.Target.Resource}, x.attempt.ID(), x.newCacheList()}
		s.releaseCaches = c.caches.add(user, c.Upstreams.ReadyServers)
	}
}

func (s *Source) stopKeepingCaches() {
	if s.releaseCaches != nil {
		s.releaseCaches()
		s.releaseCaches = nil
	}
}

// newCacheList returns a func that lists one object of a watch's collection at another server. The
// func refers to no state that the watch changes, and obtains a current lease of the watch's
// credential each time.
func (x *exchange) newCacheList() func(context.Context, *upstream.Upstream) bool {
	var (
		list                 = x.newObjectList()
		cluster, credentials = x.Cluster, x.Sender.Credentials()
		group, version       = x.Target.Group, x.Target.Version
		first                = x.attempt.Value()
		injected, single     = x.out.injected, x.Account.Client == nil
	)
	return func(ctx context.Context, u *upstream.Upstream) bool {
		if u.Origin != first.Origin || u.URL.Scheme != first.URL.Scheme || !cluster.Groups.Own(group, version) {
			return false
		}
		ctx, cancel := context.WithTimeout(ctx, ResumeTimeout)
		defer cancel()
		lease, err := credentials.Lease(auth.Unattended(ctx))
		if err != nil {
			return false
		}
		conns, err := connectionsFor(u, lease, single)
		if err != nil {
			return false
		}
		list := list
		if injected {
			sent := list.header.Clone()
			delete(sent, "Authorization")
			list.header = http.Header{}
			header.Rebuild(list.header, sent, lease.Header(), header.Options{SchemeHTTP: u.URL.Scheme == "http"})
		}
		current, err := list.version(ctx, cluster, u, conns)
		return err == nil && current > 0
	}
}
