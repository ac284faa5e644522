package cluster

import (
	"context"
	"errors"
	"net"
	"slices"
	"strings"
	"time"

	"go.uber.org/zap"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/balancer"
	"github.com/kuberelay/kuberelay/health"
	"github.com/kuberelay/kuberelay/internal/run/guard"
)

const (
	// routeInterval is how often the routes are updated. They are also updated after each change of
	// a state.
	routeInterval = 250 * time.Millisecond
	// retryDownEvery replaces the back-off of probes while there are routes through peers. If a
	// peer reaches the server, the fault is in the network and may end at any time.
	retryDownEvery = time.Second
	// peersPerServer is how many working routes through peers a server gets. The second route is
	// ready for use when the first peer dies.
	peersPerServer = 2
	// moveAgainAfter is how often the streams of a route that is leaving are moved.
	moveAgainAfter = 2 * time.Second
)

// router adds routes through peers to a cluster while no direct route works, and removes them
// afterwards.
type router struct {
	cluster *Cluster
	relay   *Relay // nil if there are only direct routes
	early   signal // a state has changed
	routes  published[[]relayed]

	// Only the goroutine of run uses these fields.
	through []string             // the peers in use, as last reported
	moved   time.Time            // when streams were last moved off the routes that are leaving
	cut     map[string]time.Time // by server, the start of the DOWN period in which its requests were cut
}

// directRoute is what the router knows of a direct member.
type directRoute struct {
	*member
	status   health.Status
	drained  bool
	timedOut bool // the latest probe or request has timed out
}

// works reports whether requests need no other route.
func (d directRoute) works() bool { return d.status.State == health.Ready && !d.drained }

// lost reports whether the server does not answer over this route. A server that answers with an
// error is not lost, because it would give the same error through a peer.
func (d directRoute) lost() bool {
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

var routing = guard.At("routes through peers")

// hasRoute reports whether a route through a peer works, or may still turn out to.
func (r *router) hasRoute() bool {
	return slices.ContainsFunc(r.routes.load(), func(route relayed) bool {
		s, _ := r.cluster.group.Status(route.id())
		return !route.leaving && (s.State < health.Down || s.LastProbe.IsZero())
	})
}

func (r *router) run(ctx context.Context) error {
	tick := time.NewTicker(routeInterval)
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-tick.C:
		case <-r.early:
		}
		r.updateRoutes(time.Now())
	}
}

// updateRoutes brings the routes in line with what the probes and the peers say.
func (r *router) updateRoutes(now time.Time) {
	c := r.cluster
	load := make(map[string]balancer.MemberStatus)
	for _, m := range c.pool.Status() {
		load[m.ID] = m
	}
	direct, before := r.directRoutes(load), r.routes.load()
	var next []relayed
	if !slices.ContainsFunc(direct, directRoute.works) {
		for _, d := range direct {
			if d.lost() && d.verifiesTLS() && !d.leaving {
				next = append(next, r.choose(d, before)...)
			}
		}
	}
	var left []string
	for _, old := range before {
		m := load[old.id()]
		if slices.ContainsFunc(next, func(n relayed) bool { return n.id() == old.id() }) || old.leaving && m.InFlight+m.Streams == 0 {
			continue
		}
		if !old.leaving {
			old.leaving, left = true, append(left, old.id())
		}
		next = append(next, old)
	}
	if !slices.Equal(before, next) {
		r.apply(next, left)
	}
	if len(left) > 0 {
		r.moved = now
	} else if slices.ContainsFunc(direct, directRoute.works) && now.Sub(r.moved) >= moveAgainAfter {
		// A leaving route is still a last resort, so a new stream may have arrived there after the
		// others were moved.
		r.moved = now
		for _, old := range next {
			if load[old.id()].Streams > 0 {
				r.moveStreams(old.id())
			}
		}
	}
	r.cutRefused(direct)
	if slices.ContainsFunc(next, func(n relayed) bool { return !n.leaving }) {
		for _, s := range c.group.Snapshot() {
			if probing, _ := c.group.Contact(s.ID); s.State >= health.Down && probing.IsZero() && now.Sub(s.LastProbe) >= retryDownEvery {
				c.group.ProbeNow(s.ID)
			}
		}
	}
	r.report(direct, next)
}

func (r *router) directRoutes(load map[string]balancer.MemberStatus) (direct []directRoute) {
	c := r.cluster
	for _, s := range c.group.Snapshot() {
		if m := c.member(s.ID); m != nil && !m.relayed() {
			direct = append(direct, directRoute{member: m, status: s, drained: load[s.ID].Draining, timedOut: !c.group.Evidence(s.ID).SilentSince.IsZero()})
		}
	}
	return direct
}

// probeRoute tells a lost route from a busy server while a direct probe is under way. If that is
// late, probeRoute opens a TCP connection, which the kernel of a busy server accepts at once. If
// this times out, it tells the health checks, as a request would. The result ends it.
func (r *router) probeRoute(ctx context.Context, id string, m *member) (stop func()) {
	c := r.cluster
	if r.relay == nil || m.relayed() || c.group.State(id) != health.Ready {
		return func() {}
	}
	evidence := c.group.Evidence(id)
	limit := evidence.Allow(evidence.Patience())
	ctx, cancel := context.WithCancel(ctx)
	late := routing.After(evidence.Patience(), func() {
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

// choose returns the routes through peers for a server. A working route stays even if gossip no
// longer offers it, because this host's own observation decides.
func (r *router) choose(d directRoute, before []relayed) (routes []relayed) {
	working := 0
	for _, old := range before {
		if old.server == d.status.ID && r.cluster.group.State(old.id()) < health.Down && !r.relay.Leaving(old.peer.Name) {
			routes, working = append(routes, relayed{server: old.server, peer: old.peer}), working+1
		}
	}
	for _, peer := range r.relay.Peers(d.key) {
		next := relayed{server: d.status.ID, peer: peer}
		if working >= peersPerServer || slices.ContainsFunc(routes, func(n relayed) bool { return n.id() == next.id() }) {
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

// apply puts routes into the pool, and moves the streams of those that have just begun to leave.
func (r *router) apply(routes []relayed, left []string) {
	c := r.cluster
	r.routes.store(routes)
	if err := c.roster.refresh(); err != nil {
		c.log.Warn("cannot change the routes through peers", zap.Error(err))
	}
	for _, id := range left {
		r.moveStreams(id)
	}
}

func (r *router) moveStreams(id string) {
	r.cluster.tasks.run(func(ctx context.Context) { r.cluster.hooks.Drain(ctx, id) })
}

// bestTo returns the peer and the status of the best route in use to a server. The peer is empty if
// there is no such route.
func (r *router) bestTo(server string) (peer string, best health.Status) {
	for _, route := range r.routes.load() {
		s, ok := r.cluster.group.Status(route.id())
		if ok && route.server == server && !route.leaving && s.State < health.Down && (peer == "" || s.State < best.State) {
			peer, best = route.peer.Name, s
		}
	}
	return peer, best
}

// cutRefused ends the requests at a direct route that refuses connections, if the same server answers
// through a peer. A firewall is refusing them then, and open connections may hang, unlike those of a
// process that has ended.
func (r *router) cutRefused(direct []directRoute) {
	for _, d := range direct {
		id := d.status.ID
		if peer, s := r.bestTo(id); peer == "" || s.State != health.Ready {
			delete(r.cut, id)
		} else if d.status.State == health.Down && d.status.Cause == health.Refused && !r.cut[id].Equal(d.status.Since) {
			r.cut[id] = d.status.Since
			r.cluster.cut(d.member)
		}
	}
}

// report tells operators and peers when the cluster is reached through other peers than before.
func (r *router) report(direct []directRoute, routes []relayed) {
	c := r.cluster
	var through []string
	for _, route := range routes {
		if !route.leaving && c.group.State(route.id()) < health.Down {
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
	case slices.ContainsFunc(direct, func(d directRoute) bool { return !d.lost() }):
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
