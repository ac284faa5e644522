package daemon

import (
	"slices"
	"strings"
	"sync"

	"github.com/kuberelay/kuberelay/internal/daemon/decision"
	"github.com/kuberelay/kuberelay/internal/daemon/upstreams"
	"github.com/kuberelay/kuberelay/proxy"
	"github.com/kuberelay/kuberelay/proxy/flight"
)

// maxEffects bounds the effects that nobody has asked for.
const maxEffects = 256

// effects are what the latest drains and revocations have done here, until the operator or the
// peer that has ordered them is told. They are safe for concurrent use.
type effects struct {
	daemon *Daemon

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

// take returns what the latest decision about a target has done; what it has ended counts once.
func (all *effects) take(of decision.Target) decision.Effect {
	all.mu.Lock()
	e := all.byTarget[of]
	delete(all.byTarget, of)
	all.mu.Unlock()
	if of.Client != "" {
		e.Used = all.hasCalled(of.Client)
	} else if c := all.daemon.current.Load().cluster(of.Upstream.Cluster); c != nil && all.daemon.decisions.store.IsDrained(of.Upstream.Cluster, of.Upstream.ID) {
		_, e.Open = all.atUpstream(c, of.Upstream.ID)
		e.Used = !hasOther(c, of.Upstream.ID)
	}
	return e
}

// hasCalled reports whether a client or person has called lately.
func (all *effects) hasCalled(name string) bool {
	client, _, person := strings.Cut(name, "/")
	c := all.daemon.access.Load().Clients[client]
	switch {
	case c == nil:
		return false
	case !person || c.People == nil:
		return c.Seen.Requests() > 0
	}
	return slices.ContainsFunc(c.People.All(), func(p *proxy.Client) bool { return p.Name == name && p.Seen.Requests() > 0 })
}

// atUpstream returns how many streams a drain of an upstream moves, and how many requests and
// streams it leaves there.
func (all *effects) atUpstream(c *upstreams.Cluster, upstream string) (moved, open int) {
	for _, id := range upstreams.Named(c, upstream) {
		end, stay := all.daemon.registry.Count(flight.AtUpstream(c.Route(), id), flight.Drain(errDrained))
		moved, open = moved+end, open+stay
	}
	return moved, open
}
