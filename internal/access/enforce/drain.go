package enforce

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/gossip"
	"github.com/kuberelay/kuberelay/internal/cluster"
	"github.com/kuberelay/kuberelay/internal/decision"
	"github.com/kuberelay/kuberelay/internal/peering"
	"github.com/kuberelay/kuberelay/proxy/flight"
)

// ErrDrained is why a stream leaves a drained API server.
var ErrDrained = &flight.EndedError{Reason: flight.CloseDrain, Message: "an operator drains the API server", Moves: true}

// OrderDrain is [Enforcer.Drain] for an operator who waits: it also reports the effect on each host.
func (e *Enforcer) OrderDrain(ctx context.Context, cluster, upstream string, on bool) (admin.DrainEffect, error) {
	key := e.o.Store.KeyOf(cluster, upstream)
	effect, err := e.Drain(cluster, upstream, on)
	wasNotDrained := effect.Unchanged && !on
	if err != nil || wasNotDrained {
		return effect, err
	}
	if c := e.cluster(cluster); c != nil {
		key = cmp.Or(c.Keys()[upstream], key, e.o.Store.KeyOf(cluster, upstream))
	}
	here := e.Effect(decision.Target{Upstream: decision.Upstream{Cluster: cluster, ID: upstream}})
	effect.Hosts = e.Peers.Hosts(ctx, gossip.Drain, key, here)
	return effect, nil
}

// Drain takes an API server out of use, or puts it back, on all hosts that gossip. After an error
// that wraps [decision.ErrNotSaved] or [peering.ErrNotSent], the decision is in effect on this host.
func (e *Enforcer) Drain(cluster, upstream string, on bool) (effect admin.DrainEffect, err error) {
	err = e.Decide(context.Background(), func() error {
		keys, err := e.drainKeys(cluster, upstream, on)
		if err != nil {
			return err
		}
		effect.Unchanged = e.o.Store.IsDrained(cluster, upstream) == on
		err = e.o.Store.Drain(cluster, upstream, on, keys...)
		if err != nil && !errors.Is(err, decision.ErrNotSaved) {
			return err
		}
		e.Apply()
		if on && effect.Unchanged { // it was drained while the cluster still listed it
			e.cluster(cluster).DropUnlisted(upstream)
		}
		effect.StillUsed = on && !hasAlternative(e.cluster(cluster), upstream)
		if e.Peers.Enabled() && len(keys) == 0 {
			return errors.Join(err,
				fmt.Errorf("%w: this host no longer has the server configured, nor the identity by which they know it: run undrain there", peering.ErrNotSent))
		}
		return errors.Join(err, e.Commit())
	})
	return effect, err
}

// drainKeys returns the identities by which the peers know an upstream. An upstream that is not
// configured is an error, unless it is drained and is being put back into use.
func (e *Enforcer) drainKeys(cluster, upstream string, on bool) (keys []string, err error) {
	switch c := e.cluster(cluster); {
	case c != nil && c.Keys()[upstream] != "":
		keys = append(keys, c.Keys()[upstream])
	case !on && e.o.Store.IsDrained(cluster, upstream):
		// The upstream is no longer configured, but its drain can still be undone.
	case c != nil:
		return nil, &admin.NotFoundError{Kind: "upstream", Name: upstream, In: "cluster " + cluster, Have: c.IDs()}
	default:
		missing := &admin.NotFoundError{Kind: "cluster", Name: cluster}
		for _, c := range *e.clusters.Load() {
			missing.Have = append(missing.Have, c.Config().Name)
		}
		return nil, missing
	}
	// The peers may know the drain by an older identity, which changes with the CA.
	if old := e.o.Store.KeyOf(cluster, upstream); !on && old != "" && !slices.Contains(keys, old) {
		keys = append(keys, old)
	}
	return keys, nil
}

// applyDrain applies a drain that has begun or ended, if its cluster is configured.
func (e *Enforcer) applyDrain(change decision.Change) {
	c := e.cluster(change.Cluster)
	if c == nil {
		return
	}
	var effect decision.Effect
	if change.On {
		effect.Ended, _ = e.atUpstream(c, change.Upstream)
	}
	e.effects.note(change.Target(), effect)
	c.SetDrained(e.o.Store.Drained(change.Cluster))
}

func (e *Enforcer) cluster(name string) *cluster.Cluster {
	return cluster.Find(*e.clusters.Load(), name)
}

// hasAlternative reports whether the cluster has another upstream that load balancing prefers to a drained
// upstream.
func hasAlternative(c *cluster.Cluster, upstream string) bool {
	status, _ := c.Status()()
	return slices.ContainsFunc(status.Upstreams, func(u admin.UpstreamStatus) bool {
		unhealthy := slices.Contains([]string{admin.StateDegraded, admin.StateDown, admin.StateMisconfigured}, u.State)
		return u.ID != upstream && !u.Draining && !unhealthy && u.Breaker != "open"
	})
}
