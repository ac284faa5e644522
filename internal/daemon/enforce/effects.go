package enforce

import (
	"slices"
	"strings"
	"sync"

	"github.com/kuberelay/kuberelay/internal/daemon/cluster"
	"github.com/kuberelay/kuberelay/internal/decision"
	"github.com/kuberelay/kuberelay/proxy"
	"github.com/kuberelay/kuberelay/proxy/flight"
)

// maxEffects bounds the effects that nobody has asked for.
const maxEffects = 256

// effects are what the latest drains and revocations have done here, until the operator or the
// peer that has ordered them is told. They are safe for concurrent use.
type effects struct {
	mu       sync.Mutex
	byTarget map[decision.Target]decision.Effect // guarded by mu
}

func (all *effects) note(of decision.Target, e decision.Effect) {
	all.mu.Lock()
	defer all.mu.Unlock()
	if all.byTarget == nil || len(all.byTarget) >= maxEffects {
		all.byTarget = make(map[decision.Target]decision.Effect)
	}
	all.byTarget[of] = e
}

func (all *effects) take(of decision.Target) decision.Effect {
	all.mu.Lock()
	defer all.mu.Unlock()
	defer delete(all.byTarget, of)
	return all.byTarget[of]
}

// Effect returns what the latest decision about a target has done on this host. The requests that
// the decision has ended are counted by the first call only.
func (e *Enforcer) Effect(of decision.Target) decision.Effect {
	effect := e.effects.take(of)
	if of.Client != "" {
		effect.Used = e.hasCalled(of.Client)
	} else if c := e.cluster(of.Upstream.Cluster); c != nil && e.o.Store.IsDrained(of.Upstream.Cluster, of.Upstream.ID) {
		_, effect.Open = e.atUpstream(c, of.Upstream.ID)
		effect.Used = !hasOther(c, of.Upstream.ID)
	}
	return effect
}

// hasCalled reports whether a client or person has called lately, the person as one of any client.
func (e *Enforcer) hasCalled(name string) bool {
	client, _, person := strings.Cut(name, "/")
	a := e.o.Access.Load()
	c := a.Clients[client]
	switch {
	case c == nil:
		return false
	case !person || c.People == nil:
		return c.Seen.Requests() > 0
	}
	same := a.Directory.RevokedPeople(slices.Values([]string{name}))
	called := func(p *proxy.Client) bool { return p.Seen.Requests() > 0 && len(same.OfName(p.Name)) > 0 }
	for _, c := range a.Clients {
		if c.People != nil && slices.ContainsFunc(c.People.All(), called) {
			return true
		}
	}
	return false
}

// atUpstream returns how many streams a drain of an upstream moves, and how many requests and
// streams it leaves there.
func (e *Enforcer) atUpstream(c *cluster.Cluster, upstream string) (moved, open int) {
	for _, id := range c.Named(upstream) {
		end, stay := e.o.Registry.Count(flight.AtUpstream(c.Route(), id), flight.Drain(ErrDrained))
		moved, open = moved+end, open+stay
	}
	return moved, open
}
