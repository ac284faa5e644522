package enforce

import (
	"context"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/kuberelay/kuberelay/internal/cluster"
	"github.com/kuberelay/kuberelay/internal/cred/revocable"
	"github.com/kuberelay/kuberelay/internal/decision"
	"github.com/kuberelay/kuberelay/proxy/accesscontrol"
	"github.com/kuberelay/kuberelay/proxy/flight"
)

// maxEffects bounds the number of effects that are stored and not yet reported.
const maxEffects = 256

// effects stores the local effect of each recent drain and revocation, until it is reported to the operator
// or peer that made the decision. It is safe for concurrent use.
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
// the decision has ended are counted by the first call only. Effect may wait briefly for the system's user
// database, so the caller must not hold the lock on decisions.
func (e *Enforcer) Effect(of decision.Target) decision.Effect {
	effect := e.effects.take(of)
	if of.Client != "" {
		effect.Used = e.HasCalled(of.Client)
		effect.Similar = e.similar(of.Client)
		effect.OtherAccount = e.otherAccount(of.Client)
	} else if c := e.cluster(of.Upstream.Cluster); c != nil && e.o.Store.IsDrained(of.Upstream.Cluster, of.Upstream.ID) {
		_, effect.Open = e.atUpstream(c, of.Upstream.ID)
		effect.Used = !hasAlternative(c, of.Upstream.ID)
	}
	return effect
}

// HasCalled reports whether a client or person has sent requests recently. For a person, requests through
// any client count.
func (e *Enforcer) HasCalled(name string) bool {
	client, _, person := revocable.Name(name).Split()
	a := e.o.Access.Load()
	c := a.Clients[client]
	switch {
	case c == nil:
		return false
	case !person || c.People == nil:
		return c.Seen.Requests() > 0
	}
	same := a.Directory.Revoked(map[string]revocable.Record{name: ""})
	return slices.ContainsFunc(callers(a), func(caller string) bool { return len(same.OfName(caller)) > 0 })
}

// similar returns the value of [admin.Revoked].Similar for a revoked name.
func (e *Enforcer) similar(name string) string {
	a := e.o.Access.Load()
	bare := a.Directory.Unprefixed(name)
	spellings := slices.DeleteFunc(callers(a), func(caller string) bool {
		theirs := a.Directory.Unprefixed(caller)
		return theirs == bare || !strings.EqualFold(theirs, bare)
	})
	for _, caller := range slices.Concat(spellings, a.Directory.OtherAddresses(a.Revoked.Records[name])) {
		if a.RevocationOf(caller, time.Now()) == "" {
			return caller
		}
	}
	return ""
}

// otherAccount returns the Unix user whom a revoked uid refuses on this host, if that is not the recorded account. It
// waits briefly for the system's user database.
func (e *Enforcer) otherAccount(name string) string {
	a := e.o.Access.Load()
	uid, isUID := revocable.Name(name).UID()
	recorded := revocable.Accounts(a.Revoked.Records[name])
	if !isUID || len(recorded) == 0 || a.Revoked.People.SparesNumber(name) {
		return ""
	}
	ctx, cancel := context.WithTimeout(context.Background(), lookupWaitOfDecision)
	defer cancel()
	if account := a.Directory.AccountOf(ctx, uid); !slices.Contains(recorded, account) {
		return account
	}
	return ""
}

// callers returns the sorted names of the recently active people of all clients.
func callers(a *accesscontrol.Access) (names []string) {
	for _, c := range a.Clients {
		if c.People != nil {
			names = append(names, c.People.Callers()...)
		}
	}
	slices.Sort(names)
	return names
}

// atUpstream returns how many streams a drain of an upstream moves, and how many requests and
// streams it leaves there.
func (e *Enforcer) atUpstream(c *cluster.Cluster, upstream string) (moved, open int) {
	for _, id := range c.Named(upstream) {
		end, stay := e.o.Registry.Count(flight.AtUpstream(c.Route(), id), flight.Drain(ErrDrained))
		moved += end
		open += stay
	}
	return moved, open
}
