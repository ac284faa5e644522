package decision

import (
	"slices"
	"time"

	"github.com/kuberelay/kuberelay/gossip"
	"github.com/kuberelay/kuberelay/internal/cred/revocable"
)

// recordOf returns the record of a revocation that is in effect, or an empty one.
func (s State) recordOf(name string, now time.Time) revocable.Record {
	i := slices.IndexFunc(s.Revoked, func(r Revocation) bool { return r.Client == name && !r.expired(now) })
	if i < 0 {
		return ""
	}
	return s.Revoked[i].Covers
}

// RecordOf returns the record of a revoked name.
func (s *Store) RecordOf(name string) revocable.Record {
	return s.Snapshot().recordOf(name, time.Now())
}

// Records returns the record of each revoked name.
func (s State) Records() map[string]revocable.Record {
	records := make(map[string]revocable.Record, len(s.Revoked))
	for _, r := range s.Revoked {
		records[r.Client] = r.Covers
	}
	return records
}

// AddToRecords merges words into the records of the given names, if those are revoked. They are saved soon.
func (s *Store) AddToRecords(words map[string]revocable.Record) {
	s.changeSoon(func(next *State) {
		for i, r := range next.Revoked {
			next.Revoked[i].Covers = r.Covers.Merge(words[r.Client])
		}
	})
}

// RecordedSince lists the names that were already revoked in an earlier state, and whose record has changed.
func (s State) RecordedSince(before State) (names []string) {
	was := before.Records()
	for _, r := range s.Revoked {
		if record, revoked := was[r.Client]; revoked && record != r.Covers {
			names = append(names, r.Client)
		}
	}
	return names
}

// ShareRecords returns the peers' active revocations whose record lacks words that this host has, with those words
// appended. As with [State.NameRevocations], which has to come first, the result outranks only the decision that
// it was made from. If two hosts append at once, the one that loses appends again.
func (s State) ShareRecords(peers []gossip.Intent, now time.Time) (longer []gossip.Intent) {
	revoked := byClient(s.Revoked)
	for _, i := range peers {
		if i.Kind != gossip.Revoke || !holds(i, now) {
			continue
		}
		own := revoked[i.Name]
		if own.expired(now) { // the name has been revoked anew
			continue
		}
		if merged := i.Covers.Merge(own.Covers); merged != i.Covers {
			i.Covers = merged
			longer = append(longer, i)
		}
	}
	return longer
}

// Unshared returns how many entries of a name's record have not fit into the decision that the peers know.
func (s State) Unshared(name string) int {
	sent := s.latest()[subject{gossip.Revoke, gossip.ClientID(name)}]
	if !sent.On {
		return 0
	}
	whole := sent.Covers.Merge(s.recordOf(name, time.Now()))
	return len(whole.Entries()) - len(sent.Covers.Entries())
}
