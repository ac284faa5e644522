// Package enforce puts decisions into effect on this host, whichever host has made them: it drains
// API servers, publishes who may do what as a [accesscontrol.Access], and ends the requests and streams
// that are no longer allowed.
//
// It owns the lock on decisions. Packages grant and revocation check and record their decisions
// inside [Enforcer.Decide].
package enforce

import (
	"context"
	"maps"
	"sync"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/auth/identify"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/gossip"
	"github.com/kuberelay/kuberelay/internal/access/accessrecord"
	"github.com/kuberelay/kuberelay/internal/cluster"
	"github.com/kuberelay/kuberelay/internal/decision"
	"github.com/kuberelay/kuberelay/internal/os/operator"
	"github.com/kuberelay/kuberelay/internal/peering"
	"github.com/kuberelay/kuberelay/internal/run/lock"
	"github.com/kuberelay/kuberelay/internal/run/stall"
	"github.com/kuberelay/kuberelay/proxy/accesscontrol"
)

// Options are the dependencies of an [Enforcer]. All except Pulse, Replaced and Recorder are required.
type Options struct {
	Store    *decision.Store
	Access   *atomic.Pointer[accesscontrol.Access] // only the enforcer stores to it
	Registry *accesscontrol.Registry
	Users    *identify.Users
	Log      *zap.Logger
	Pulse    stall.Subject // of the lock on decisions
	Event    func(admin.Event)
	// Replaced names certificates whose revocations this host may have lost. They are refused until
	// [Enforcer.ServeReplaced].
	Replaced map[string]bool
	// Recorder is told about all access rules that take effect.
	Recorder *accessrecord.Recorder
}

// Grants manages access requests. The enforcer calls it while holding the lock on decisions.
type Grants interface {
	// Configure sets the configuration that the next Refresh applies.
	Configure(*config.Configuration)
	// Refresh recomputes the grants, and returns the active ones.
	Refresh() map[accesscontrol.GrantName]accesscontrol.Granted
	// EndRevoked ends the grants that a new revocation, or its longer record, concerns.
	EndRevoked(name string)
}

// Enforcer applies decisions to the clusters and the clients. It is safe for concurrent use once
// its exported fields are set.
type Enforcer struct {
	// Grants has to be set before the first [Enforcer.Adopt].
	Grants Grants
	// Peers is never nil. Until it is replaced, gossip is off.
	Peers *peering.Mesh

	o Options
	// deciding is the lock on decisions. It is held from reading the store until the change is in effect
	// and sent to the peers, and while a accesscontrol.Access is published. A reload takes its own lock first.
	deciding *lock.Mutex
	applied  decision.State        // guarded by deciding: the decisions that are in effect
	config   *config.Configuration // guarded by deciding; nil before the first Adopt
	matches  func() *matchIndex    // guarded by deciding: those of the latest configuration
	replaced map[string]bool       // guarded by deciding: see [Options]
	clusters atomic.Pointer[[]*cluster.Cluster]
	named    sync.Map                 // its keys are the names of all clients since the process started
	removed  map[string]removedClient // guarded by deciding: see [Enforcer.rememberRemoved]
	effects  effects
	caller   operator.Identity // guarded by deciding: who has asked for the decision in progress
}

// New returns an enforcer. [Enforcer.Adopt] puts the first configuration into force.
func New(o Options) *Enforcer {
	return &Enforcer{
		Peers: new(peering.Mesh), o: o, applied: o.Store.Snapshot(), removed: make(map[string]removedClient), replaced: o.Replaced,
		deciding: lock.New("a decision or a reload", decision.Timeout, o.Pulse.Beat("")),
	}
}

// Decide calls do under the lock on decisions, after it has applied what the peers have decided.
// If do changes the store, do must call [Enforcer.Commit]. Decide returns the error of do, or a [*lock.BusyError].
func (e *Enforcer) Decide(ctx context.Context, do func() error) error {
	if err := e.deciding.Await(ctx, decision.Timeout); err != nil {
		return err
	}
	defer e.resolveRevoked(lookupWaitOfDecision)
	defer e.deciding.Unlock()
	e.Peers.Follow()
	e.Apply()
	e.caller = operator.FromContext(ctx)
	defer func() { e.caller = operator.Identity{} }()
	return do()
}

// Commit applies the changes of the store, so that they do not wait for gossip, and then exchanges
// decisions with the peers. Its error wraps [peering.ErrNotSent]. The caller holds the lock on
// decisions.
func (e *Enforcer) Commit() error {
	e.Apply()
	err := e.Peers.Exchange()
	e.Apply()
	return err
}

// Apply applies the changes of the store, if there are any. The caller holds the lock on decisions.
func (e *Enforcer) Apply() {
	if !e.o.Store.Snapshot().SameDecisions(e.applied) {
		e.apply()
	}
}

// Reapply applies the decisions even if the store has not changed: grants end as time passes.
func (e *Enforcer) Reapply() {
	e.deciding.Lock()
	defer e.deciding.Unlock()
	e.apply()
}

// Exchange takes the lock on decisions and calls [Enforcer.Commit]. It logs the error, since no operator is
// waiting for it.
func (e *Enforcer) Exchange() {
	defer e.resolveRevoked(lookupWaitOfDecision)
	e.deciding.Lock()
	defer e.deciding.Unlock()
	e.Peers.LogUnsent(e.Commit())
}

// apply brings the clusters and the clients in line with the store, and notes the effects.
func (e *Enforcer) apply() {
	e.fillRecords(e.o.Access.Load().Directory)
	before := e.applied
	e.applied = e.o.Store.Snapshot()
	var revoked []decision.Change
	for _, c := range e.applied.Since(before, time.Now()) {
		e.o.Event(eventOf(c))
		e.Peers.LogChange(c)
		if c.Kind == gossip.Drain {
			e.applyDrain(c)
			continue
		}
		revoked = append(revoked, c)
		if c.On {
			e.Grants.EndRevoked(c.Client)
		}
	}
	recorded := e.applied.RecordedSince(before)
	for _, name := range recorded {
		e.Grants.EndRevoked(name)
	}
	granted := e.Grants.Refresh()
	next := *e.o.Access.Load()
	if len(revoked)+len(recorded) == 0 && maps.Equal(granted, next.Granted) {
		return
	}
	next.Granted = granted
	ended := e.publish(&next, false, e.deciderOf(revoked))
	for _, c := range revoked {
		e.effects.note(c.Target(), decision.Effect{Ended: ended})
	}
}

// deciderOf returns who has caused changes of revocations. Of another host's decision, gossip only says the host.
func (e *Enforcer) deciderOf(changes []decision.Change) operator.Identity {
	for _, c := range changes {
		if c.By != "" && c.By != e.Peers.Name() {
			return operator.Identity{Host: c.By}
		}
	}
	return e.caller
}

// publish adds the current revocations to the access rules, activates them, and ends the requests that they
// do not allow. It returns the number of requests ended. adopted and by are for [accessrecord.Recorder.Published].
func (e *Enforcer) publish(a *accesscontrol.Access, adopted bool, by operator.Identity) (ended int) {
	until := e.o.Store.Revocations()
	state := e.o.Store.Snapshot()
	records := state.Records()
	a.Revoked = accesscontrol.Revocations{
		Until: until, Records: records, People: a.Directory.Revoked(records),
	}
	a.Revoked.Renamed, a.Revoked.Moved = e.successors(state.Revoked)
	a.Replaced = e.replaced
	e.o.Access.Store(a)
	e.o.Recorder.Published(a, state, adopted, by)
	now := time.Now()
	return e.o.Registry.Revoke(func(c *accesscontrol.Caller) error { return a.Review(c, now) })
}

// eventOf is the event about a decision that took effect or ended.
func eventOf(c decision.Change) admin.Event {
	switch {
	case c.Kind == gossip.Revoke && c.On && c.Reason == "":
		return admin.Event{Kind: admin.EventRevoke, Client: c.Client, Text: "revoked"}
	case c.Kind == gossip.Revoke && c.On:
		return admin.Event{Kind: admin.EventRevoke, Client: c.Client, Text: "revoked: " + c.Reason, WithoutReason: "revoked"}
	case c.Kind == gossip.Revoke:
		return admin.Event{Kind: admin.EventRevoke, Client: c.Client, Text: "has access again"}
	case c.On:
		return admin.Event{Kind: admin.EventDrain, Cluster: c.Cluster, Upstream: c.Upstream, Text: "drained"}
	}
	return admin.Event{Kind: admin.EventDrain, Cluster: c.Cluster, Upstream: c.Upstream, Text: "back in use"}
}
