package decision

import (
	"slices"
	"time"

	"github.com/kuberelay/kuberelay/gossip"
	"github.com/kuberelay/kuberelay/internal/cred/revocable"
)

// GrantName identifies a grant that a client can request. It is compared with ==.
type GrantName struct {
	Client  string // or CLIENT/PERSON
	Cluster string
	Policy  string // the name of the grant's policy
}

// Target returns the ID of the grant in gossip messages.
func (n GrantName) Target() string { return gossip.GrantID(n.Client, n.Cluster, n.Policy) }

// GrantKey identifies a grant in the store. Unlike a [GrantName], it is known without the configuration.
type GrantKey struct {
	Client string // or CLIENT/PERSON
	Target string // see [GrantName.Target]
}

// Key returns the key under which the grant is stored.
func (n GrantName) Key() GrantKey { return GrantKey{n.Client, n.Target()} }

// MaxSkew is how far this host's clock may be behind that of the host that decided.
const MaxSkew = 5 * time.Minute

// Grants returns the latest decision about each access request that has not been ended, oldest first.
// Package grant determines which of them are in effect.
func (s State) Grants() []gossip.Decision {
	return slices.DeleteFunc(s.decided(gossip.Grant, s.latest()), func(i gossip.Decision) bool {
		return slices.Contains(s.Over, i.Request)
	})
}

// Refuses reports whether name is revoked. For CLIENT/PERSON, a revocation of CLIENT also counts.
func (s State) Refuses(name string, now time.Time) bool {
	return slices.ContainsFunc(s.Revoked, func(r Revocation) bool {
		return revocable.Name(r.Client).Includes(revocable.Name(name)) && !r.expired(now)
	})
}

// Grant records an approval. Its loss in a restart harms nobody, so it takes effect even if it
// cannot be saved.
func (s *Store) Grant(i gossip.Decision) error {
	return s.change(true, func(next *State) { next.queue(i) })
}

// Request records an access request. It is saved in the background, so that no operator waits
// for the disk because of clients.
func (s *Store) Request(i gossip.Decision) { s.changeSoon(func(next *State) { next.queue(i) }) }

// EndGrant denies a request, or ends a grant.
func (s *Store) EndGrant(key GrantKey) error {
	return s.change(true, func(next *State) { next.endGrant(key.Client, key.Target) })
}

// Withdraw is like [Store.EndGrant], but saves in the background. Use it when no operator awaits the
// result.
func (s *Store) Withdraw(keys ...GrantKey) {
	s.changeSoon(func(next *State) {
		for _, key := range keys {
			next.endGrant(key.Client, key.Target)
		}
	})
}

// MarkOver ends the grants that have these IDs on this host only: see [State.Over]. It is saved in
// the background.
func (s *Store) MarkOver(ids []string) {
	s.changeSoon(func(next *State) { next.Over = append(next.Over, ids...) })
}

func (s *State) endGrant(client, target string) {
	s.queue(gossip.Decision{Kind: gossip.Grant, Target: target, Name: client})
}

// endGrants ends all grants and requests of a client or person that is being revoked.
func (s *State) endGrants(of string) {
	for _, i := range s.decided(gossip.Grant, s.latest()) {
		if revocable.Name(of).Includes(revocable.Name(i.Name)) {
			s.endGrant(i.Name, i.Target)
		}
	}
}

// endRevoked ends the grants and access requests of revoked clients and people, whichever host created
// them. before holds the decisions from before the merge with the peers' state. A grant that is unchanged
// since then also ends if a peer revoked its holder and lifted the revocation while this host was
// disconnected.
func (s *State) endRevoked(before map[subject]gossip.Decision, now time.Time) {
	latest := s.latest()
	missed := func(name string) bool {
		about := subject{gossip.Revoke, gossip.ClientID(name)}
		known := before[about]
		last := latest[about]
		// Only gossip sets By.
		liftWasPending := known.Counter > 0 && known.By == ""
		liftsKnown := (known.On || liftWasPending) && !last.On && last.Counter == known.Counter+1 // see [gossip.Mesh.Decide]
		return last.Counter > known.Counter && !liftsKnown
	}
	for _, i := range s.decided(gossip.Grant, latest) {
		client := revocable.Name(i.Name).Client()
		old := before[subjectOf(i)].Counter == i.Counter
		missedRevocation := old && (missed(client) || missed(i.Name))
		if s.Refuses(i.Name, now) || missedRevocation {
			s.endGrant(i.Name, i.Target)
		}
	}
}

// forgetOver removes the IDs from [State.Over] whose grants have been ended or are no longer stored.
func (s *State) forgetOver() {
	granted := s.decided(gossip.Grant, s.latest())
	s.Over = slices.DeleteFunc(s.Over, func(id string) bool {
		return !slices.ContainsFunc(granted, func(i gossip.Decision) bool { return i.Request == id })
	})
}

// forgetGrants drops all grants and requests. It is for a state file that another host wrote, or
// that is dated in the future. The peers may still know the grants.
func (s *State) forgetGrants() {
	grant := func(i gossip.Decision) bool { return i.Kind == gossip.Grant && i.On }
	s.Mesh = slices.DeleteFunc(s.Mesh, grant)
	s.Pending = slices.DeleteFunc(s.Pending, grant)
}
