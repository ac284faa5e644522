package gossip

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/kuberelay/kuberelay/gossip/replica"
	"github.com/kuberelay/kuberelay/gossip/wire"
)

// decisions enters this node's decisions into the replica, and collects the peers' receipts for them.
type decisions struct {
	known    *meshState
	outbox   *outbox
	hooks    *hooks
	receipts map[replica.Target]*receipts // guarded by known.mu
}

// Decide publishes an operator's decision, which outranks every known decision about its target.
// Decide sets By, At and Counter, and returns the completed decision. The decision is gossiped, and
// also sent to each live peer over TCP at once. OnDecision is not called.
//
// In two cases the caller sets Counter. A withdrawal has the Counter of the decision that it ends,
// so that it never ends a newer one, however late or often it is sent. For a [Grant], all steps of
// one request have the same Counter, and the next request needs a higher one. If a peer's decision
// outranks the caller's in either case, Decide returns the peer's decision.
func (m *Mesh) Decide(i Decision) (Decision, error) {
	if _, err := rawID(i.Target); err != nil {
		return i, err
	}
	if enumNumber[DecisionKind, wire.Decision_Kind](kinds, i.Kind) == 0 {
		return i, fmt.Errorf("gossip: %q is not a kind of decision", i.Kind)
	}
	if len(i.Name) > wire.MaxPerson {
		return i, fmt.Errorf("gossip: the name of the target has %d bytes, and may have %d", len(i.Name), wire.MaxPerson)
	}
	d, err := m.decisions.decide(&i)
	if err != nil {
		return i, err
	}
	m.endpoint.sendTo(func(string) bool { return true }, wire.Encode(&wire.Message{Decisions: []*wire.Decision{d}}))
	return decisionOf(d)
}

// decide completes i, and enters it into the replica. It returns the decision that is in effect afterwards.
func (ds *decisions) decide(i *Decision) (*wire.Decision, error) {
	now := time.Now()
	ds.known.mu.Lock()
	defer ds.known.mu.Unlock()
	i.At = now
	i.By = ds.known.name
	switch {
	case i.Kind == Grant:
		// The caller has set the counter, which all steps of one request share.
	case !i.On:
		i.Counter++
	default:
		// The counter is a hybrid logical clock (Kulkarni et al., 2014). It exceeds every counter
		// that this node knows, even if clocks are wrong. The wall time orders decisions that were
		// made on different sides of a partition.
		i.Counter = max(ds.known.replica.Counter()+1, uint64(max(0, now.UnixMilli())))
	}
	if !wire.ValidSequence(i.Counter) {
		return nil, errors.New("gossip: a peer has sent a decision with the highest possible counter, so none can follow it: stop all nodes, remove their state files, and start them")
	}
	d := encodeDecision(*i)
	switch ds.known.replica.Decide(d, now) {
	case replica.Changed:
		ds.outbox.decision(d)
		ds.expect(d, now)
		ds.hooks.removal(d)
	case replica.Full:
		return nil, fmt.Errorf("gossip: there are %d decisions in effect, and no room for more: withdraw some, for example revocations of clients that can be removed from the configuration",
			wire.MaxDecisions)
	case replica.Known, replica.Older:
		return ds.known.replica.Decision(replica.TargetOf(d)), nil
	}
	return d, nil
}

// Import restores decisions from an earlier [Mesh.Export]. It may be called before or after Start.
// A newer decision, here or at a peer, still wins. No hook is called. The result joins one error
// for each decision that was refused.
func (m *Mesh) Import(decisions []Decision) error {
	var problems []error
	m.known.mu.Lock()
	defer m.known.mu.Unlock()
	now := time.Now()
	for _, i := range decisions {
		d := encodeDecision(i)
		_, err := rawID(i.Target)
		if err != nil {
			problems = append(problems, err)
			continue
		}
		switch {
		case d.GetKind() == 0:
			err = fmt.Errorf("gossip: %q is not a kind of decision", i.Kind)
		case !wire.ValidSequence(i.Counter) || wire.CheckName(i.By) != nil:
			err = fmt.Errorf("gossip: the decision about %s has no valid counter (%d) or node (%q)", i.Target, i.Counter, i.By)
		case replica.Over(d, now):
			m.known.replica.Count(i.Counter)
		case m.known.replica.Decide(d, now) == replica.Changed:
			m.outbox.decision(d)
		}
		problems = append(problems, err)
	}
	return errors.Join(problems...)
}

// Export returns all known decisions, also those that were withdrawn or have ended,
// to be saved and imported again after a restart of all nodes.
func (m *Mesh) Export() []Decision {
	m.known.mu.Lock()
	defer m.known.mu.Unlock()
	decisions := []Decision{}
	for _, d := range m.known.replica.Decisions() {
		if i, err := decisionOf(d); err == nil && int(d.GetKind()) < len(kinds) {
			decisions = append(decisions, i)
		}
	}
	slices.SortFunc(decisions, func(a, b Decision) int {
		return cmp.Or(cmp.Compare(a.Kind, b.Kind), cmp.Compare(a.Target, b.Target))
	})
	return decisions
}
