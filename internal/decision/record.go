package decision

import (
	"slices"
	"strings"
	"time"

	"github.com/kuberelay/kuberelay/gossip"
	"github.com/kuberelay/kuberelay/internal/cred/revocable"
)

// revocationOf returns the revocation of a name that is in effect, or the zero value.
func (s State) revocationOf(name string, now time.Time) Revocation {
	i := slices.IndexFunc(s.Revoked, func(r Revocation) bool { return r.Client == name && !r.expired(now) })
	if i < 0 {
		return Revocation{}
	}
	return s.Revoked[i]
}

func (s State) recordOf(name string, now time.Time) revocable.Record {
	return s.revocationOf(name, now).Covers
}

// RecordOf returns the record of a revoked name.
func (s *Store) RecordOf(name string) revocable.Record {
	return s.Snapshot().recordOf(name, time.Now())
}

// CoversHere returns [Revocation.CoversHere] for a revoked name.
func (s *Store) CoversHere(name string) revocable.Record {
	return s.Snapshot().revocationOf(name, time.Now()).CoversHere()
}

// Records returns what each revoked name covers on this host: see [Revocation.CoversHere].
func (s State) Records() map[string]revocable.Record {
	records := make(map[string]revocable.Record, len(s.Revoked))
	for _, r := range s.Revoked {
		records[r.Client] = r.CoversHere()
	}
	return records
}

// CoversHere returns the record with its local words.
func (r Revocation) CoversHere() revocable.Record { return r.Covers.Merge(r.Local) }

// AddLocal is [Store.AddToRecords] for [Revocation.Local].
func (s *Store) AddLocal(words map[string]revocable.Record) {
	s.changeSoon(func(next *State) {
		for i, r := range next.Revoked {
			next.Revoked[i].Local = r.Local.Merge(words[r.Client])
		}
	})
}

// forgetLocal is for a state that another host has written.
func (s *State) forgetLocal() {
	for i := range s.Revoked {
		s.Revoked[i].Local = ""
	}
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
		if record, revoked := was[r.Client]; revoked && record != r.CoversHere() {
			names = append(names, r.Client)
		}
	}
	return names
}

// ShareRecords returns the peers' active revocations whose record lacks words that this host has, with those words
// appended. As with [State.NameRevocations], which has to come first, the result outranks only the decision that
// it was made from. If two hosts append at once, the one that loses appends again.
func (s State) ShareRecords(peers []gossip.Decision, now time.Time) (longer []gossip.Decision) {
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

// Unshared returns how many entries of a name's record have not fit into the decision that the peers know. Further
// spellings of an address do not count, nor do subjects, which a host may add after the decision.
func (s State) Unshared(name string) int {
	sent := s.latest()[subject{gossip.Revoke, gossip.ClientID(name)}]
	if !sent.On {
		return 0
	}
	whole := sent.Covers.Merge(s.recordOf(name, time.Now()))
	count := func(r revocable.Record) int {
		distinct := make(map[revocable.Entry]bool)
		for _, e := range slices.DeleteFunc(r.Entries(), revocable.IsLearned) {
			if e.Source == revocable.FromIDToken {
				e.Name = strings.ToLower(e.Name)
			}
			distinct[e] = true
		}
		return len(distinct)
	}
	return count(whole) - count(sent.Covers)
}
