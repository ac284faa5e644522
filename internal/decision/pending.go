package decision

import (
	"slices"
	"time"

	"github.com/kuberelay/kuberelay/gossip"
)

// queue stores a decision until it is sent to the peers. The decision takes the counter and time of the
// decision that it replaces. A new access request takes the next counter, and keeps it through all its steps.
// A decision that is withdrawn before any peer knew of it is never sent.
func (s *State) queue(i gossip.Decision) {
	last := s.latest()[subjectOf(i)]
	if i.Kind != gossip.Grant && !i.On && !last.On {
		return // the peers would take a second withdrawal for the end of another decision
	}
	s.Pending = slices.DeleteFunc(s.Pending, func(p gossip.Decision) bool { return subjectOf(p) == subjectOf(i) })
	theirs, known := s.atPeers(subjectOf(i))
	switch {
	case i.Kind != gossip.Grant:
		i.Counter = theirs.Counter
		i.At = theirs.At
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
func (s *State) atPeers(about subject) (i gossip.Decision, known bool) {
	at := slices.IndexFunc(s.Mesh, func(m gossip.Decision) bool { return subjectOf(m) == about })
	if at < 0 {
		return i, false
	}
	return s.Mesh[at], true
}

// queueUnsent queues decisions made before gossip was configured.
func (s *State) queueUnsent() {
	latest := s.latest()
	for _, r := range s.Revoked {
		i := r.decision()
		if _, known := latest[subjectOf(i)]; !known {
			s.queue(i)
		}
	}
	for _, d := range s.Drained {
		i := gossip.Decision{Kind: gossip.Drain, Target: d.Key, On: true}
		if _, known := latest[subjectOf(i)]; !known && d.Key != "" {
			s.queue(i)
		}
	}
}

// ToSend returns the pending decisions that must be sent, given the peers' decisions. A pending decision never
// ends or shortens one that this host had not seen. Grants are always sent, because gossip orders the steps of
// a request.
func ToSend(pending, peers []gossip.Decision, now time.Time) (send []gossip.Decision) {
	theirs := State{Mesh: peers}.latest()
	for _, p := range pending {
		other := theirs[subjectOf(p)]
		unseen := p.Kind != gossip.Grant && holds(other, now) && !replaces(p, other)
		switch {
		case unseen && !holds(p, now):
			continue
		case p.Expired(now):
			p = gossip.Decision{Kind: p.Kind, Target: p.Target, Counter: p.Counter}
		case unseen && Shortens(p.Until, other.Until):
			// It is still sent, so that it outlasts a lift of only the other one.
			p.Until = other.Until
			p.Reason = other.Reason
		}
		send = append(send, p)
	}
	return send
}

// Shortened returns those of a host's revocations that another host has replaced with a shorter one.
func Shortened(sent, peers []gossip.Decision, host string, now time.Time) (again []gossip.Decision) {
	theirs := State{Mesh: peers}.latest()
	for _, i := range sent {
		other := theirs[subjectOf(i)]
		if i.Kind == gossip.Revoke && holds(i, now) && other.On && other.By != host && Shortens(other.Until, i.Until) {
			again = append(again, i)
		}
	}
	return again
}

// replaces reports whether this host knew a peer's decision when it made the pending one. The counter alone
// cannot tell, because a host with a slow clock may use the same counter again. A pending decision in a
// state file may have no time.
func replaces(pending, other gossip.Decision) bool {
	return other.Counter <= pending.Counter && (pending.At.IsZero() || pending.At.Equal(other.At))
}

// Shortens reports whether a revocation's new end is before its old one. The zero time means no end.
func Shortens(until, old time.Time) bool {
	return !until.IsZero() && (old.IsZero() || old.After(until))
}
