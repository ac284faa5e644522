package decision

import (
	"slices"
	"time"

	"github.com/kuberelay/kuberelay/gossip"
)

// Change is one difference between two states: a drain or a revocation that
// began or ended.
type Change struct {
	Kind              gossip.DecisionKind // gossip.Drain or gossip.Revoke
	Cluster, Upstream string              // of a drain
	Client            string              // of a revocation
	On                bool                // it began
	Reason            string              // of a revocation that began
	By                string              // the host that decided it; "" if it was this one, without gossip
}

// Since lists the changes from an earlier state to s. An expired revocation is
// not a change, nor is a longer record: see [State.RecordedSince].
func (s State) Since(before State, now time.Time) []Change {
	var changes []Change
	latest := s.latest()
	add := func(c Change, about subject) {
		c.Kind = about.kind
		c.By = latest[about].By
		changes = append(changes, c)
	}
	drain := func(d Drain, on bool) {
		add(Change{Cluster: d.Cluster, Upstream: d.Upstream, On: on}, subject{gossip.Drain, d.Key})
	}
	for _, d := range s.Drained {
		if !slices.ContainsFunc(before.Drained, d.same) {
			drain(d, true)
		}
	}
	for _, d := range before.Drained {
		if !slices.ContainsFunc(s.Drained, d.same) {
			drain(d, false)
		}
	}
	was := byClient(before.Revoked)
	is := byClient(s.Revoked)
	for _, r := range s.Revoked {
		earlier := was[r.Client]
		earlier.Covers = r.Covers
		earlier.Local = r.Local
		if earlier != r {
			add(Change{Client: r.Client, On: true, Reason: r.Reason}, subject{gossip.Revoke, gossip.ClientID(r.Client)})
		}
	}
	for _, r := range before.Revoked {
		if _, still := is[r.Client]; !still && !r.expired(now) {
			add(Change{Client: r.Client}, subject{gossip.Revoke, gossip.ClientID(r.Client)})
		}
	}
	return changes
}

func (d Drain) same(other Drain) bool { return d.upstream() == other.upstream() }

func byClient(revoked []Revocation) map[string]Revocation {
	all := make(map[string]Revocation, len(revoked))
	for _, r := range revoked {
		all[r.Client] = r
	}
	return all
}
