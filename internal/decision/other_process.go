package decision

import (
	"errors"
	"time"

	"github.com/kuberelay/kuberelay/gossip"
)

var errOtherProcess = errors.New("another kuberelay has written the file since: give each its own stateFile, " +
	"or, if the other has stopped, restart this one and repeat its unsaved decisions")

// foreignFile returns the file's state if another program has changed the file. Otherwise, or if the file
// cannot be read, it returns the zero value. writing is held.
func (s *Store) foreignFile() State {
	if s.path == "" || !s.changed() {
		return State{}
	}
	found, err := ReadState(s.path)
	if err != nil {
		return State{}
	}
	return found
}

// isOfOtherProcess reports whether another process on this machine has written a state after this one.
// writing is held.
func (s *Store) isOfOtherProcess(found *State) bool {
	return found.Host == s.host && found.Recorded.After(s.file.state.Recorded) && !s.backups.isBackup(found)
}

// undoesOtherProcess reports whether writing next would undo a decision that another process has saved. A newer
// file alone must not prevent saving: the previous process may write once more while its last requests finish.
// writing is held.
func (s *Store) undoesOtherProcess(found, next *State) bool {
	if !s.isOfOtherProcess(found) {
		return false
	}
	now := time.Now()
	before := s.file.state.summarize(now)
	theirs := found.summarize(now)
	ours := next.summarize(now)
	for made := range theirs {
		if !before[made] && !ours[made] {
			return true
		}
	}
	for kept := range ours {
		if before[kept] && !theirs[kept] {
			return true
		}
	}
	return false
}

// summary is a decision without the details that differ between two processes that both know it.
type summary struct {
	subject
	untilMs     int64
	upstream    Upstream
	hostDrained bool
}

// summarize returns the set of decisions that are in effect.
func (s State) summarize(now time.Time) map[summary]bool {
	all := make(map[summary]bool)
	for about, i := range s.latest() {
		if holds(i, now) {
			all[summary{subject: about, untilMs: i.Until.UnixMilli()}] = true
		}
	}
	for _, r := range s.Revoked {
		if !r.expired(now) {
			about := subject{gossip.Revoke, gossip.ClientID(r.Client)}
			all[summary{subject: about, untilMs: r.Until.UnixMilli()}] = true
		}
	}
	for _, d := range s.Drained {
		all[summary{upstream: d.upstream()}] = true
	}
	if !s.HostDrained.IsZero() {
		all[summary{hostDrained: true}] = true
	}
	return all
}
