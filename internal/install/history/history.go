// Package history tells whether one host's files would undo what another host has.
//
// Each host keeps the list of the updates that its files include, as a Git branch has its commits, and a [Log] of the
// versions of each file. Only these are compared. Times and gossip contact would also refuse a host that was merely
// off, and would depend on the clocks.
package history

import (
	"crypto/sha256"
	"encoding/hex"
	"slices"
	"time"
)

const (
	// idBytes is the length of an ID before it is encoded in hex.
	idBytes = 16
	// maxUpdates bounds a [History]. A host that has missed more updates has to be updated by force.
	maxUpdates = 5000
)

// Update is one change of the files that the hosts share.
type Update struct {
	// ID is derived from the previous ID and the files' digest. So a host that was backed up just before
	// it sent a change finds the same ID again.
	ID string `json:"id"`
	// Time is when the sender recorded the update. It is only shown.
	Time time.Time `json:"time"`
}

// History lists updates. The last one is the latest, and includes the others.
type History []Update

// Last returns the latest update, or the zero value.
func (h History) Last() Update {
	if len(h) == 0 {
		return Update{}
	}
	return h[len(h)-1]
}

// lacks reports whether u is an update that is not in h.
func (h History) lacks(u Update) bool {
	return u.ID != "" && !slices.ContainsFunc(h, func(own Update) bool { return own.ID == u.ID })
}

// missing returns the updates of other that h lacks.
func (h History) missing(other History) History {
	has := make(map[string]bool, len(h))
	for _, u := range h {
		has[u.ID] = true
	}
	return slices.DeleteFunc(slices.Clone(other), func(u Update) bool { return has[u.ID] })
}

func nextID(previous, digest string) string {
	sum := sha256.Sum256([]byte(previous + " " + digest))
	return hex.EncodeToString(sum[:idBytes])
}

func now() time.Time { return time.Now().UTC().Truncate(time.Second) }

// with returns h with a further update.
func (h History) with(digest string) History {
	h = append(slices.Clip(h), Update{ID: nextID(h.Last().ID, digest), Time: now()})
	return h[max(0, len(h)-maxUpdates):]
}

// Position says which updates a host has taken.
type Position struct {
	History History `json:"updates"`
	// Partial is the update of the host's last bundle, if the host has taken only some of its changes. A sender must
	// have it too. It is not in History, or the host could undo the other changes at its peers.
	Partial Update `json:"partial,omitzero"`
}

// latest returns the update that a sender must have.
func (p Position) latest() Update {
	if p.Partial.ID != "" {
		return p.Partial
	}
	return p.History.Last()
}

// LastUpdate says when the latest update was recorded, for a message.
func (p Position) LastUpdate() string { return p.latest().Time.UTC().Format("2006-01-02 15:04 MST") }

// IsAheadOf reports whether the sender p has the receiver's latest update, and a later one.
func (p Position) IsAheadOf(receiver Position) bool {
	latest := receiver.latest()
	return !p.History.lacks(latest) && p.History.Last().ID != latest.ID
}

// DivergesFrom reports whether each host has recorded an update that the other lacks.
func (p Position) DivergesFrom(other Position) bool {
	return p.History.lacks(other.latest()) && other.History.lacks(p.latest())
}

// State is what a host has.
type State struct {
	// Digest identifies the host's present files, with any changes since the last update. It is empty if a bundle
	// could not contain them.
	Digest string `json:"digest"`
	Position
}

// IsUnchanged reports whether the host has exactly the files of its last update.
func (s State) IsUnchanged() bool {
	last := len(s.History) - 1
	return last >= 0 && s.History[last].ID == nextID(s.History[:last].Last().ID, s.Digest)
}

// Next returns the history that a host sends with its files. It has a further update if they have changed.
func (s State) Next() History {
	if s.IsUnchanged() {
		return s.History
	}
	return s.History.with(s.Digest)
}

// Merge is like Next, for a sender that is about to overwrite receivers with updates that it lacks.
//
// It takes the updates of a receiver that has the same files, so that other hosts accept the sender too. Any other
// receiver is overwritten by force. That is an update of its own, so the hosts that miss it cannot undo it. It includes
// none of the receiver's, so those hosts still refuse the sender.
func (s State) Merge(receivers []State) History {
	next := s.Next()
	merged := next
	for _, r := range receivers {
		switch {
		case s.WouldUndo(r):
			merged = merged.with("undone " + r.latest().ID)
		case merged.lacks(r.History.Last()):
			merged = slices.Concat(merged, merged.missing(r.History))
		}
	}
	if merged.Last().ID == next.Last().ID {
		return next
	}
	return merged.with(s.Digest)
}

// WouldUndo reports whether a receiver has an update that the sender s lacks. That does not matter if both have the
// same files, as when a deployment tool has brought a restored host up to date.
func (s State) WouldUndo(receiver State) bool {
	return s.Digest != receiver.Digest && s.Next().lacks(receiver.latest())
}
