package decision

import (
	"errors"
	"slices"
	"time"

	"go.uber.org/zap"

	"github.com/kuberelay/kuberelay/gossip"
)

var errNewBackup = errors.New("the file has just been restored from a backup, whose revocations are not merged yet")

// backups is what a store needs to merge a backup that replaces its file.
type backups struct {
	opened  time.Time // when the store read its file
	initial time.Time // when that file was written; zero if there was none

	adopted   time.Time         // when the backup that was merged last was written; guarded by writing
	decided   map[string]bool   // the names that were revoked or lifted here since opened; guarded by mu
	decisions []gossip.Decision // see [Store.TakeRestored]; guarded by mu
}

// isBackup reports whether a state was written before this process began, and after the state with which it
// began. An earlier process may have lifted the revocations of an older one.
func (b *backups) isBackup(found *State) bool {
	return found.Recorded.After(b.initial) && found.Recorded.Before(b.opened)
}

// isNew reports whether a state is a backup that has not been merged. writing is held.
func (b *backups) isNew(found *State) bool {
	return b.isBackup(found) && !found.Recorded.Equal(b.adopted)
}

// HasBackup reports whether a backup has replaced the state file.
func (s *Store) HasBackup() bool {
	s.writing.Lock()
	defer s.writing.Unlock()
	found := s.foreignFile()
	return s.backups.isBackup(&found)
}

// AdoptBackup merges the revocations of a backup that has replaced the state file, if there is one. They
// take effect at once, and are saved soon. The store never overwrites a backup before that.
func (s *Store) AdoptBackup() {
	s.writing.Lock()
	defer s.writing.Unlock()
	s.adoptBackup()
}

// adoptBackup implements [Store.AdoptBackup]. writing is held.
func (s *Store) adoptBackup() {
	backup := s.foreignFile()
	if !s.backups.isNew(&backup) {
		return
	}
	s.backups.adopted = backup.Recorded
	s.log.Warn("the state file was restored from a backup; adopting its revocations", zap.Time("written", backup.Recorded))
	s.mu.Lock()
	defer s.mu.Unlock()
	next := s.state.clone()
	s.backups.decisions = append(s.backups.decisions, next.adopt(&backup, s.backups.decided, time.Now())...)
	s.state = next
	s.unsaved = true
	s.signal()
}

// adopt adds the revocations of a backup, except those of the decided names, and those that a peer has
// replaced. It shortens none. They keep their counters, so that a later lift still wins if it is not known
// yet. adopt returns those that gossip had sent.
func (s *State) adopt(backup *State, decided map[string]bool, now time.Time) (sent []gossip.Decision) {
	ours := byClient(s.Revoked)
	theirs := backup.latest()
	for _, r := range backup.Revoked {
		about := subject{gossip.Revoke, gossip.ClientID(r.Client)}
		atPeers, _ := s.atPeers(about)
		replaced := decided[r.Client] || atPeers.Counter > theirs[about].Counter
		if replaced || r.expired(now) {
			continue
		}
		r.Covers = s.recordOf(r.Client, now).Merge(r.Covers)
		r.Local = ours[r.Client].Local // the backup may be another host's
		if !r.extends(ours, now) {
			at := slices.IndexFunc(s.Revoked, func(own Revocation) bool { return own.Client == r.Client })
			s.Revoked[at].Covers = r.Covers
			continue
		}
		same := func(i gossip.Decision) bool { return subjectOf(i) == about }
		s.Revoked = slices.DeleteFunc(s.Revoked, func(old Revocation) bool { return old.Client == r.Client })
		s.Revoked = append(s.Revoked, r)
		if i, known := backup.atPeers(about); known {
			s.Mesh = append(slices.DeleteFunc(slices.Clone(s.Mesh), same), i)
			sent = append(sent, i)
		}
		s.Pending = slices.DeleteFunc(s.Pending, same)
		if at := slices.IndexFunc(backup.Pending, same); at >= 0 {
			s.Pending = append(s.Pending, backup.Pending[at])
		}
		s.endGrants(r.Client)
	}
	return sent
}

// extends reports whether r refuses its name for longer than the given revocations do.
func (r Revocation) extends(revoked map[string]Revocation, now time.Time) bool {
	other, found := revoked[r.Client]
	return !r.expired(now) && (!found || Shortens(other.Until, r.Until))
}

// TakeRestored returns, once, the peers' decisions that were adopted from a backup. Pass them to
// [gossip.Mesh.Import].
func (s *Store) TakeRestored() []gossip.Decision {
	s.mu.Lock()
	defer s.mu.Unlock()
	decisions := s.backups.decisions
	s.backups.decisions = nil
	return decisions
}

// logDropped logs the decisions that were lost when kept overwrote another program's file.
func (s *Store) logDropped(found, kept *State) {
	now := time.Now()
	var revoked, drained, granted []string
	ours := byClient(kept.Revoked)
	for _, r := range found.Revoked {
		if r.extends(ours, now) {
			revoked = append(revoked, r.Client)
		}
	}
	for _, d := range found.Drained {
		if !slices.ContainsFunc(kept.Drained, d.same) {
			drained = append(drained, d.Cluster+" "+d.Upstream)
		}
	}
	if !found.HostDrained.IsZero() && kept.HostDrained.IsZero() {
		drained = append(drained, "this host")
	}
	latest := kept.latest()
	for _, i := range found.Grants() {
		if !i.Expired(now) && latest[subjectOf(i)].Request != i.Request {
			granted = append(granted, i.Request)
		}
	}
	if len(revoked)+len(drained)+len(granted) > 0 {
		s.log.Warn("dropped decisions of a state file that another program had put in place; repeat those that should apply",
			zap.Strings("revocations", revoked), zap.Strings("drains", drained), zap.Strings("requests", granted))
	}
}
