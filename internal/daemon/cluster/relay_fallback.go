package cluster

import (
	"context"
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
	// routeInterval is how often the routes are considered, besides after each change of a state.
	routeInterval = 250 * time.Millisecond
	// quietFor is how long a server with requests may answer none before it is probed.
	quietFor = 500 * time.Millisecond
	// retryDownEvery replaces the back-off of probes while there are routes through peers: a peer
	// reaches the server, so the fault is the network's and may end at any time.
	retryDownEvery = time.Second
	// peersPerServer is how many working routes through peers a server gets: the second is ready
	// when the first peer dies.
	peersPerServer = 2
	// moveAgainAfter is how often the streams of a route that is leaving are moved.
	moveAgainAfter = 2 * time.Second
)

// router gives a cluster routes through peers while no direct one works, and takes them away after.
type router struct {
	cluster *Cluster
	relay   *Relay        // nil: there are only direct routes
	early   chan struct{} // cap 1: a state has changed

	// These belong to the goroutine of run.
	through []string             // the peers in use, as last reported
	moved   time.Time            // when streams were last moved off the routes that are leaving
	cut     map[string]time.Time // by server: since when it was DOWN when its requests were cut
}

// directRoute is what the router knows of a direct member.
type directRoute struct {
	*member
	status  health.Status
	drained bool
	silent  bool // its probe has not timed out yet, but is overdue
}

// works reports whether requests need no other route.
func (d directRoute) works() bool { return d.status.State == health.Ready && !d.silent && !d.drained }

// lost reports whether the server does not answer by this route. One that answers with an
// error would do so through a peer as well.
func (d directRoute) lost() bool {
	switch s := d.status; {
	case d.silent:
		return true
	case s.LastProbe.IsZero():
		return false
	case s.State == health.Degraded:
		return s.Cause == health.Timeout
	case s.State == health.Misconfigured:
		return s.Cause != health.Credential
	default:
		return s.State != health.Ready
	}
}

var routing = guard.At("routes through peers")

// soon has the routes considered before their time. It does not block.
func (r *router) soon() {
	select {
	case r.early <- struct{}{}:
	default:
	}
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
		r.consider(time.Now())
	}
}

// consider brings the routes in line with what the probes and the peers say.
func (r *router) consider(now time.Time) {
	c := r.cluster
	load := make(map[string]balancer.MemberStatus)
	for _, m := range c.pool.Status() {
		load[m.ID] = m
	}
	direct, before := r.look(now, load), r.routes()
	var next []relayed
	if !slices.ContainsFunc(direct, directRoute.works) {
		for _, d := range direct {
			if d.lost() && d.private() && !d.leaving {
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
		// A stream may have come after the others were moved: such a route is still a last resort.
		r.moved = now
		for _, old := range next {
			if load[old.id()].Streams > 0 {
				r.moveStreams(old.id())
			}
		}
	}
	r.prefer(direct)
	if slices.ContainsFunc(next, func(n relayed) bool { return !n.leaving }) {
		for _, s := range c.group.Snapshot() {
			if probing, _ := c.group.Contact(s.ID); s.State >= health.Down && probing.IsZero() && now.Sub(s.LastProbe) >= retryDownEvery {
				c.group.ProbeNow(s.ID)
			}
		}
	}
	r.report(direct, next)
}

// look returns the direct routes, and probes those that are in doubt. When packets are dropped,
// the next regular probe and its timeout would take four seconds to tell.
func (r *router) look(now time.Time, load map[string]balancer.MemberStatus) (direct []directRoute) {
	c := r.cluster
	overdue := c.config.Load().HealthCheck.Timeout / 3
	if overdue <= 0 {
		overdue = health.DefaultConfig().Timeout / 3
	}
	var quiet []string
	doubt := false
	for _, s := range c.group.Snapshot() {
		m := c.member(s.ID)
		if m == nil || m.relayed() {
			continue
		}
		probing, passed := c.group.Contact(s.ID)
		d := directRoute{member: m, status: s, drained: load[s.ID].Draining}
		d.silent = !probing.IsZero() && now.Sub(probing) >= overdue && now.Sub(passed) >= overdue
		direct = append(direct, d)
		if s.State != health.Ready || now.Sub(passed) < quietFor {
			continue
		}
		if probing.IsZero() && now.Sub(s.LastProbe) >= quietFor {
			quiet = append(quiet, s.ID)
		}
		doubt = doubt || d.silent || load[s.ID].InFlight > 0 && now.Sub(s.LastProbe) >= quietFor
	}
	if doubt {
		for _, id := range quiet {
			c.group.ProbeNow(id)
		}
	}
	return direct
}

// choose returns the routes through peers for a server. One that works stays even if gossip no
// longer offers it: local observation decides.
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
			working++ // until its first probe says otherwise
		}
		routes = append(routes, next)
	}
	slices.SortFunc(routes, func(a, b relayed) int { return strings.Compare(a.peer.Name, b.peer.Name) })
	return routes
}

func (r *router) routes() []relayed {
	r.cluster.mu.Lock()
	defer r.cluster.mu.Unlock()
	return r.cluster.relayed
}

// apply puts routes into the pool, and moves the streams of those that have just begun to leave.
func (r *router) apply(routes []relayed, left []string) {
	c := r.cluster
	c.mu.Lock()
	c.relayed = routes
	c.mu.Unlock()
	if err := c.refresh(); err != nil {
		c.log.Warn("cannot change the routes through peers", zap.Error(err))
	}
	for _, id := range left {
		r.moveStreams(id)
	}
}

func (r *router) moveStreams(id string) {
	r.cluster.inBackground(func(ctx context.Context) { r.cluster.hooks.Drain(ctx, id) })
}

// bestTo returns the peer of the best route in use to a server, and its status; "" if there is none.
func (r *router) bestTo(server string) (peer string, best health.Status) {
	for _, route := range r.routes() {
		s, ok := r.cluster.group.Status(route.id())
		if ok && route.server == server && !route.leaving && s.State < health.Down && (peer == "" || s.State < best.State) {
			peer, best = route.peer.Name, s
		}
	}
	return peer, best
}

// prefer takes requests away from the direct routes to servers that answer through a peer instead.
func (r *router) prefer(direct []directRoute) {
	for _, d := range direct {
		id := d.status.ID
		if peer, s := r.bestTo(id); peer == "" || s.State != health.Ready {
			delete(r.cut, id)
			continue
		}
		switch {
		case d.silent && d.status.State == health.Ready:
			r.cluster.group.Observe(id, health.Timeout)
		case d.status.State == health.Down && d.status.Cause == health.Refused && !r.cut[id].Equal(d.status.Since):
			// A firewall refuses, not a process that has ended: open connections may hang.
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
