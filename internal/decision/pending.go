package decision

import (
	"slices"
	"time"

	"github.com/kuberelay/kuberelay/gossip"
)

// queue keeps a decision until it is sent to the peers, with the counter of the
// one that it replaces; each request for a grant has another one, which its steps
// keep. One that is withdrawn before any peer knew of it is never sent.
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

// atPeers returns what the peers know to be decided about a subject.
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
		i := gossip.Intent{Kind: gossip.Revoke, Target: gossip.ClientID(r.Client), Name: unlisted(r.Client), On: true, Until: r.Until, Reason: r.Reason}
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

// ToSend returns which pending decisions the peers have to learn of, given what
// they decided. A decision that gives rights back gives way to one of a peer that
// it did not know of. Grants are all sent: gossip orders the steps of a request.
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
