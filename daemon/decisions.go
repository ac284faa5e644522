package daemon

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"go.uber.org/zap"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/gossip"
	"github.com/kuberelay/kuberelay/internal/daemon/decision"
	"github.com/kuberelay/kuberelay/internal/daemon/peering"
	"github.com/kuberelay/kuberelay/internal/daemon/upstreams"
	"github.com/kuberelay/kuberelay/proxy"
	"github.com/kuberelay/kuberelay/proxy/flight"
)

// decisions applies what operators decide, here and on other hosts, to the clusters and
// the clients.
type decisions struct {
	daemon *Daemon
	store  *decision.Store
	// deciding is held from a look at what was decided until the change is in effect
	// and sent to the peers, and while another proxy.Access is published. It is taken
	// after Daemon.reloading.
	deciding lock
	grants   grants
	effects  effects
}

var errDrained = &flight.EndedError{Reason: flight.CloseDrain, Message: "an operator drains the API server", Moves: true}

// slowDecision is how long a decision may take, as the state file's disk may be slow.
const slowDecision = 10 * time.Second

// Drain takes an API server out of use, or puts it back, on all hosts that gossip.
// Watches and followed logs there end at their next frame boundary and begin again
// elsewhere; other requests go on. With a state file, the decision survives a restart. An
// error that wraps [decision.ErrNotSaved] or [peering.ErrNotSent] is of one that is in
// effect.
func (d *Daemon) Drain(cluster, upstream string, on bool) error {
	_, err := d.decisions.drain(cluster, upstream, on)
	return err
}

// orderDrain is a drain, or its end, that an operator waits for: it also reports what it has done
// on each host.
func (s *decisions) orderDrain(cluster, upstream string, on bool) (admin.DrainEffect, error) {
	key := s.store.KeyOf(cluster, upstream)
	effect, err := s.drain(cluster, upstream, on)
	if err != nil || effect.Unchanged && !on {
		return effect, err
	}
	if c := s.daemon.current.Load().cluster(cluster); c != nil {
		key = cmp.Or(c.Keys()[upstream], key)
	}
	here := s.effects.take(decision.Target{Upstream: decision.Upstream{Cluster: cluster, ID: upstream}})
	effect.Hosts = s.daemon.peers.Hosts(s.daemon.background, gossip.Drain, key, here)
	return effect, nil
}

func (s *decisions) drain(cluster, upstream string, on bool) (effect admin.DrainEffect, err error) {
	if err := s.deciding.await(context.Background(), slowDecision); err != nil {
		return effect, err
	}
	defer s.deciding.Unlock()
	s.followPeers()
	g := s.daemon.current.Load()
	c := g.cluster(cluster)
	// What is drained can be put back into use even if it is not configured any more.
	if away := !on && s.store.IsDrained(cluster, upstream); !away {
		if c == nil {
			return effect, &admin.NotFoundError{Kind: "cluster", Name: cluster, Have: g.clusterNames()}
		}
		if c.Keys()[upstream] == "" {
			return effect, &admin.NotFoundError{Kind: "upstream", Name: upstream, In: "cluster " + cluster, Have: c.IDs()}
		}
	}
	var keys []string
	if c != nil && c.Keys()[upstream] != "" {
		keys = append(keys, c.Keys()[upstream])
	}
	// The peers may know the drain by an older identity: that changes with the CA.
	if old := s.store.KeyOf(cluster, upstream); !on && old != "" && !slices.Contains(keys, old) {
		keys = append(keys, old)
	}
	before := s.store.Snapshot()
	effect.Unchanged = s.store.IsDrained(cluster, upstream) == on
	err = s.store.Drain(cluster, upstream, on, keys...)
	if err != nil && !errors.Is(err, decision.ErrNotSaved) {
		return effect, err
	}
	s.apply(before)
	effect.StillUsed = on && !hasOther(c, upstream)
	if s.daemon.peers != nil && len(keys) == 0 {
		return effect, errors.Join(err, fmt.Errorf("%w: this host no longer has the server configured, nor the identity by which they know it: run undrain there", peering.ErrNotSent))
	}
	return effect, errors.Join(err, s.exchange())
}

// hasOther reports whether an upstream besides the given one ranks above a drained one.
func hasOther(c *upstreams.Cluster, upstream string) bool {
	status, _ := c.Status()()
	return slices.ContainsFunc(status.Upstreams, func(u admin.UpstreamStatus) bool {
		return u.ID != upstream && !u.Draining && !slices.Contains([]string{"DEGRADED", "DOWN", "MISCONFIGURED"}, u.State) && u.Breaker != "open"
	})
}

// adopt puts a generation into force, with what has been decided, and which users have
// got other IDs, since it was built: neither waits for a reload.
func (s *decisions) adopt(next *generation) {
	s.deciding.Lock()
	defer s.deciding.Unlock()
	s.daemon.current.Store(next)
	next.access.Directory, _ = next.access.Directory.Renewed(s.daemon.users)
	s.publish(next.access)
	for _, c := range next.fresh.clusters {
		c.SetDrained(s.store.Drained(c.Config().Name))
	}
}

// learn hands the current clusters, upstreams and clients to the peers' side, and applies what
// was decided about them earlier.
func (s *decisions) learn() {
	peers := s.daemon.peers
	if peers == nil {
		return
	}
	s.deciding.Lock()
	defer s.deciding.Unlock()
	peers.Know(s.daemon.current.Load().clusters, slices.Collect(maps.Keys(s.daemon.access.Load().Clients)))
	peers.LogUnsent(s.exchange())
	peers.ObserveAll()
}

// exchanged is [decisions.exchange] when no operator waits.
func (s *decisions) exchanged() {
	s.deciding.Lock()
	defer s.deciding.Unlock()
	s.daemon.peers.LogUnsent(s.exchange())
}

// exchange sends the peers what was decided here, and applies what they decided. deciding
// is held, as for all that follow.
func (s *decisions) exchange() error {
	before := s.store.Snapshot()
	err := s.daemon.peers.Exchange()
	s.apply(before)
	return err
}

// followPeers applies what the peers decided.
func (s *decisions) followPeers() {
	before := s.store.Snapshot()
	s.daemon.peers.Follow()
	s.apply(before)
}

// apply brings the clusters and the clients in line with what was decided since an earlier
// state, and notes the effects.
func (s *decisions) apply(before decision.State) {
	var revoked []decision.Change
	for _, c := range s.store.Snapshot().Since(before, time.Now()) {
		s.daemon.events.Add(eventOf(c))
		s.daemon.peers.LogChange(c)
		if c.Kind == gossip.Revoke {
			if revoked = append(revoked, c); c.On {
				s.grants.endRevoked(c.Client)
			}
		} else if on := s.daemon.current.Load().cluster(c.Cluster); on != nil {
			var e decision.Effect
			if c.On {
				e.Ended, _ = s.effects.atUpstream(on, c.Upstream)
			}
			s.effects.note(c.Target(), e)
			on.SetDrained(s.store.Drained(c.Cluster))
		}
	}
	s.grants.follow()
	if next := *s.daemon.access.Load(); len(revoked) > 0 || !maps.Equal(s.grants.inEffect(), next.Granted) {
		ended := s.publish(&next)
		for _, c := range revoked {
			s.effects.note(c.Target(), decision.Effect{Ended: ended})
		}
	}
}

// renewGrants applies what has become of the grants on request with the time.
func (s *decisions) renewGrants() {
	s.deciding.Lock()
	defer s.deciding.Unlock()
	s.apply(s.store.Snapshot())
}

// publish puts another proxy.Access into force, with what was decided, and ends the requests
// that it does not allow. It returns how many.
func (s *decisions) publish(a *proxy.Access) (ended int) {
	s.grants.follow() // the configuration may be another one
	a.Revoked, a.Granted = s.store.Revocations(), s.grants.inEffect()
	s.daemon.access.Store(a)
	s.daemon.metrics.Revoked(len(a.Revoked))
	now := time.Now()
	return s.daemon.registry.Revoke(func(c *proxy.Caller) error { return a.Review(c, now) })
}

// renewUsers applies changed IDs to the clients, and ends what the old ones have open.
func (s *decisions) renewUsers() {
	d := s.daemon
	if _, changes := d.access.Load().Directory.Renewed(d.users); len(changes) == 0 {
		return
	}
	s.deciding.Lock()
	defer s.deciding.Unlock()
	next := *d.access.Load()
	directory, changes := next.Directory.Renewed(d.users)
	if len(changes) == 0 {
		return // a reload was faster
	}
	next.Directory = directory
	ended := s.publish(&next)
	d.log.Warn("users that clients are recognised by have changed", zap.Strings("changes", changes), zap.Int("cut", ended))
}

// eventOf is the event about a decision that took effect or ended.
func eventOf(c decision.Change) admin.Event {
	switch {
	case c.Kind == gossip.Revoke && c.On && c.Reason == "":
		return admin.Event{Kind: admin.EventRevoke, Client: c.Client, Text: "revoked"}
	case c.Kind == gossip.Revoke && c.On:
		return admin.Event{Kind: admin.EventRevoke, Client: c.Client, Text: "revoked: " + c.Reason}
	case c.Kind == gossip.Revoke:
		return admin.Event{Kind: admin.EventRevoke, Client: c.Client, Text: "may call again"}
	case c.On:
		return admin.Event{Kind: admin.EventDrain, Cluster: c.Cluster, Upstream: c.Upstream, Text: "drained"}
	}
	return admin.Event{Kind: admin.EventDrain, Cluster: c.Cluster, Upstream: c.Upstream, Text: "back in use"}
}
