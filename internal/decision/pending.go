package decision

import (
	"slices"
	"time"

	"github.com/kuberelay/kuberelay/gossip"
)

// queue stores a decision until it is sent to the peers. The decision takes the counter of the decision
// that it replaces. A new access request takes the next counter, and keeps it through all its steps. A
// decision that is withdrawn before any peer knew of it is never sent.
func (s *State) queue(i gossip.Intent) {
	last := s.latest()[subjectOf(i)]
	if i.Kind != gossip.Grant && !i.On && !last.On {
		return // the peers would take a second withdrawal for the end of another decision
	}
	s.Pending = slices.DeleteFunc(s.Pending, func(p gossip.Intent) bool { return subjectOf(p) == subjectOf(i) })
	theirs, known := s.atPeers(subjectOf(i))
	switch {
	case i.Kind != gossip.Grant:
		i.Counter = theirs.Counter
	case i.On && i.Request != last.Request:
		i.Counter = last.Counter + 1
	default:
		i.Counter = last.Counter
	}
	if i.On || known {
		s.Pending = append(s.Pending, i)
	}
}

// atPeers returns the decision about a subject that the peers already know.
func (s *State) atPeers(about subject) (i gossip.Intent, known bool) {
	at := slices.IndexFunc(s.Mesh, func(m gossip.Intent) bool { return subjectOf(m) == about })
	if at < 0 {
		return i, false
	}
	return s.Mesh[at], true
}

// queueUnsent queues decisions made before gossip was configured.
func (s *State) queueUnsent() {
	latest := s.latest()
	for _, r := range s.Revoked {
		i := gossip.Intent{
			Kind: gossip.Revoke, Target: gossip.ClientID(r.Client),
			Name: r.Client, On: true, Until: r.Until, Reason: r.Reason,
		}
		if _, known := latest[subjectOf(i)]; !known {
			s.queue(i)
		}
	}
	for _, d := range s.Drained {
		i := gossip.Intent{Kind: gossip.Drain, Target: d.Key, On: true}
		if _, known := latest[subjectOf(i)]; !known && d.Key != "" {
			s.queue(i)
		}
	}
}

// ToSend returns the pending decisions that must be sent, given the peers' decisions. A decision that
// restores permissions loses to a peer's concurrent decision. Grants are always sent, because gossip orders
// the steps of a request.
func ToSend(pending, peers []gossip.Intent, now time.Time) (send []gossip.Intent) {
	theirs := State{Mesh: peers}.latest()
	for _, p := range pending {
		if p.Expired(now) {
			p = gossip.Intent{Kind: p.Kind, Target: p.Target, Counter: p.Counter}
		}
		if other := theirs[subjectOf(p)]; p.Kind != gossip.Grant && !p.On && other.Counter > p.Counter && holds(other, now) {
			continue
		}
		send = append(send, p)
	}
	return send
}
