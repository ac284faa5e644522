package cluster

import (
	"context"
	"errors"
	"net"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/balancer"
	"github.com/kuberelay/kuberelay/health"
	"github.com/kuberelay/kuberelay/internal/run/guard"
	"github.com/kuberelay/kuberelay/internal/run/wake"
)

const (
	// routeInterval is how often the routes are updated. They are also updated after each change of
	// a state.
	routeInterval = 250 * time.Millisecond
	// downProbeInterval replaces the probe backoff while there are routes through peers. If a peer reaches
	// the server, only the network has failed, and it may recover at any time.
	downProbeInterval = time.Second
	// peersPerServer is how many working routes through peers a server gets. The second route is
	// ready for use when the first peer dies.
	peersPerServer = 2
	// redrainInterval is how often streams are moved off a route that is being removed.
	redrainInterval = 2 * time.Second
)

// router adds routes through peers to a cluster while no direct route works, and removes them
// afterwards.
type router struct {
	cluster *Cluster
	relay   *Relay      // nil if there are only direct routes
	wake    wake.Signal // requests an update, because a health state has changed
	routes  atomic.Pointer[[]relayed]

	// Only the goroutine of run uses these fields.
	through []string             // the peers in use, as last reported
	moved   time.Time            // when streams were last moved off the routes that are leaving
	aborted map[string]time.Time // by server, the start of the DOWN period in which its requests were aborted
}

// directRoute is a snapshot of a member that is not reached through a peer.
type directRoute struct {
	*member
	status   health.Status
	drained  bool
	timedOut bool // the latest probe or request has timed out
}

// works reports whether the route can take requests, so that no peer is needed.
func (d directRoute) works() bool {
	return d.status.State == health.Ready && !d.drained && !d.onStandby()
}

// unreachable reports whether the server does not respond over this route. An error response does not
// count, because the server would return the same error through a peer.
func (d directRoute) unreachable() bool {
	switch s := d.status; {
	case s.LastProbe.IsZero():
		return false
	case s.State == health.Suspect && s.Cause == health.Timeout:
		return d.timedOut
	case s.State == health.Degraded:
		return s.Cause == health.Timeout && d.timedOut
	case s.State == health.Misconfigured:
		return s.Cause != health.Credential
	default:
		return s.State != health.Ready
	}
}

var routerGuard = guard.At("routes through peers")

// hasRoute reports whether some route through a peer works, or has not been probed yet.
func (r *router) hasRoute() bool {
	return slices.ContainsFunc(r.currentRoutes(), func(route relayed) bool {
		s, _ := r.cluster.group.Status(route.id())
		return !route.leaving && (isUsable(s) || s.LastProbe.IsZero())
	})
}

// usable reports whether a route may get requests.
func (r *router) usable(route relayed) bool {
	s, ok := r.cluster.group.Status(route.id())
	return ok && isUsable(s)
}

// run keeps the routes up to date, until ctx ends.
func (r *router) run(ctx context.Context) {
	for tick := time.Tick(routeInterval); wake.Sleep(ctx, r.wake, tick); {
		r.updateRoutes(time.Now())
	}
}

// updateRoutes adds routes through peers if no direct route works, and drains and removes those that
// are no longer needed.
func (r *router) updateRoutes(now time.Time) {
	c := r.cluster
	load := make(map[string]balancer.MemberStatus)
	for _, m := range c.pool.Status() {
		load[m.ID] = m
	}
	direct := r.directRoutes(load)
	before := r.currentRoutes()
	var next []relayed
	if !slices.ContainsFunc(direct, directRoute.works) {
		for _, d := range direct {
			if d.unreachable() && d.verifiesTLS() && !d.leaving {
				next = append(next, r.choose(d, before)...)
			}
		}
	}
	var left []string
	for _, old := range before {
		finished := old.leaving && load[old.id()].InFlight+load[old.id()].Streams == 0
		if finished || slices.ContainsFunc(next, old.sameID) {
			continue
		}
		if !old.leaving {
			old.leaving = true
			left = append(left, old.id())
		}
		next = append(next, old)
	}
	if !slices.Equal(before, next) {
		r.apply(next, left)
	}
	if len(left) > 0 {
		r.moved = now
	} else if slices.ContainsFunc(direct, directRoute.works) && now.Sub(r.moved) >= redrainInterval {
		// A leaving route is still a last resort, so a new stream may have arrived there after the
		// others were moved.
		r.moved = now
		for _, old := range next {
			if load[old.id()].Streams > 0 {
				c.drainStreams(old.id())
			}
		}
	}
	r.abortRefused(direct)
	if slices.ContainsFunc(next, func(n relayed) bool { return !n.leaving }) {
		for _, s := range c.group.Snapshot() {
			if !isUsable(s) {
				c.probeIfStale(s, downProbeInterval, now)
			}
		}
	}
	r.report(direct, next)
}

func (r *router) directRoutes(load map[string]balancer.MemberStatus) (direct []directRoute) {
	c := r.cluster
	for _, s := range c.group.Snapshot() {
		if m := c.member(s.ID); m != nil && !m.relayed() {
			timedOut := !c.group.HealthData(s.ID).SilentSince.IsZero()
			direct = append(direct, directRoute{member: m, status: s, drained: load[s.ID].Draining, timedOut: timedOut})
		}
	}
	return direct
}

// probeRoute distinguishes a broken route from a busy server during a direct probe. If the probe is slow,
// it opens a TCP connection, which even a busy server's kernel accepts at once. If that dial times out, it
// reports the timeout to the health checks. The caller calls stop when the probe has finished.
func (r *router) probeRoute(ctx context.Context, id string, m *member) (stop func()) {
	c := r.cluster
	if r.relay == nil || m.relayed() || c.group.State(id) != health.Ready {
		return func() {}
	}
	healthData := c.group.HealthData(id)
	limit := healthData.Allow(healthData.DialWait())
	ctx, cancel := context.WithCancel(ctx)
	late := routerGuard.After(healthData.DialWait(), func() {
		dialing, cancel := context.WithTimeout(ctx, limit)
		defer cancel()
		if conn, err := m.dial(dialing); err == nil {
			conn.Close()
		} else if timeout, ok := errors.AsType[net.Error](err); ok && timeout.Timeout() && ctx.Err() == nil {
			c.group.Observe(id, health.Timeout)
		}
	})
	return func() {
		late.Stop()
		cancel()
	}
}

// choose returns the routes through peers for a server. A working route is kept even if gossip no longer
// offers it, because this host's own probes take precedence.
func (r *router) choose(d directRoute, before []relayed) (routes []relayed) {
	for _, old := range before {
		works := old.server == d.status.ID && r.usable(old)
		if works && !r.relay.Leaving(old.peer.Name) {
			routes = append(routes, relayed{server: old.server, peer: old.peer})
		}
	}
	working := len(routes)
	// A peer whose credential is refused sees the server as MISCONFIGURED, and relays all the same. If this host
	// sees that too, the cause is probably the server's certificate, which no peer can help with.
	alsoMisconfigured := d.status.State != health.Misconfigured
	for _, peer := range r.relay.Peers(d.key, alsoMisconfigured) {
		next := relayed{server: d.status.ID, peer: peer}
		if working >= peersPerServer || slices.ContainsFunc(routes, next.sameID) {
			continue
		}
		if s, _ := r.cluster.group.Status(next.id()); s.LastProbe.IsZero() {
			working++ // count the route as working until its first probe
		}
		routes = append(routes, next)
	}
	slices.SortFunc(routes, func(a, b relayed) int { return strings.Compare(a.peer.Name, b.peer.Name) })
	return routes
}

// apply puts routes into the pool, and drains the routes in left, which have just been marked as leaving.
func (r *router) apply(routes []relayed, left []string) {
	c := r.cluster
	r.routes.Store(&routes)
	if err := c.members.refresh(); err != nil {
		c.log.Warn("cannot change the routes through peers", zap.Error(err))
	}
	for _, id := range left {
		c.drainStreams(id)
	}
}

// bestTo returns the peer and the status of the best route in use to a server. The peer is empty if
// there is no such route.
func (r *router) bestTo(server string) (peer string, best health.Status) {
	for _, route := range r.currentRoutes() {
		s, ok := r.cluster.group.Status(route.id())
		usable := ok && route.server == server && !route.leaving && isUsable(s)
		if usable && (peer == "" || s.State < best.State) {
			peer = route.peer.Name
			best = s
		}
	}
	return peer, best
}

// abortRefused aborts the requests on a direct route that refuses connections, if the same server responds
// through a peer. The cause is then a firewall and not a dead process, so open connections may hang.
func (r *router) abortRefused(direct []directRoute) {
	for _, d := range direct {
		id := d.status.ID
		refused := d.status.State == health.Down && d.status.Cause == health.Refused
		if peer, s := r.bestTo(id); peer == "" || s.State != health.Ready {
			delete(r.aborted, id)
		} else if refused && !r.aborted[id].Equal(d.status.Since) {
			r.aborted[id] = d.status.Since
			r.cluster.abortRequests(d.member)
		}
	}
}

// report notifies operators and peers when the set of peers in use has changed.
func (r *router) report(direct []directRoute, routes []relayed) {
	c := r.cluster
	var through []string
	for _, route := range routes {
		if !route.leaving && r.usable(route) {
			through = append(through, route.peer.Name)
		}
	}
	slices.Sort(through)
	if through = slices.Compact(through); slices.Equal(through, r.through) {
		return
	}
	r.through = through
	text := "no direct route works: requests go through " + strings.Join(through, ", ")
	switch {
	case len(through) > 0:
		c.log.Warn("no direct route to the cluster works; requests go through peers", zap.Strings("peers", through))
	case slices.ContainsFunc(direct, func(d directRoute) bool { return !d.unreachable() }):
		text = "requests go directly again"
		c.log.Info("requests go to the cluster directly again")
	default:
		text = "no direct route works, and none through a peer"
		c.log.Warn("no direct route to the cluster works, and none through a peer")
	}
	c.hooks.Event(admin.Event{Kind: admin.EventRoute, Cluster: c.name, Text: text})
	for _, d := range direct {
		c.hooks.Observed(d.key)
	}
}

func (r *router) currentRoutes() []relayed {
	if routes := r.routes.Load(); routes != nil {
		return *routes
	}
	return nil
}
