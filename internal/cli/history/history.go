// Package history tells whether one host's files would undo an update that another host has taken.
//
// Each host keeps the list of the updates that its files include, as a Git branch has its commits. Only these lists
// are compared. Times and gossip contact would also refuse a host that was merely off, or edited by hand.
package history

import (
	"crypto/sha256"
	"encoding/hex"
	"slices"
	"time"
)

// idBytes is the length of an [Update.ID] before it is encoded in hex.
const idBytes = 16

// Update is one change of the files that the hosts share.
type Update struct {
	// ID is derived from the previous ID and the files' digest. So a host that was backed up just before
	// it sent a change finds the same ID again.
	ID string `json:"id"`
	// Time is when the sender recorded the update. It is only shown.
	Time time.Time `json:"time"`
}

// History lists updates. The last one is the latest.
type History []Update

// LastUpdate says when the latest update was recorded, for a message. The history must not be empty.
func (h History) LastUpdate() string {
	return h[len(h)-1].Time.UTC().Format("2006-01-02 15:04 MST")
}

// missing returns the updates of other that h lacks.
func (h History) missing(other History) History {
	has := make(map[string]bool, len(h))
	for _, u := range h {
		has[u.ID] = true
	}
	return slices.DeleteFunc(slices.Clone(other), func(u Update) bool { return has[u.ID] })
}

// nextID returns the ID of an update that follows h, and has files with the given digest.
func (h History) nextID(digest string) string {
	previous := ""
	if len(h) > 0 {
		previous = h[len(h)-1].ID
	}
	sum := sha256.Sum256([]byte(previous + " " + digest))
	return hex.EncodeToString(sum[:idBytes])
}

// with returns h with a further update.
func (h History) with(digest string) History {
	return append(slices.Clip(h), Update{ID: h.nextID(digest), Time: time.Now().UTC().Truncate(time.Second)})
}

// State is what a host has.
type State struct {
	// Digest identifies the host's present files, with any changes since the last update. It is empty if one of
	// them cannot be read.
	Digest  string  `json:"digest"`
	History History `json:"updates"`
}

// Next returns the history that a host sends with its files. It has a further update if they have changed.
func (s State) Next() History {
	if last := len(s.History) - 1; last >= 0 && s.History[last].ID == s.History[:last].nextID(s.Digest) {
		return s.History
	}
	return s.History.with(s.Digest)
}

// Merge is like Next, but includes the updates of the hosts that are about to be overwritten, because they have the
// same files, or by force. Without those, the next update would be refused, or one of these hosts could undo this one.
func (s State) Merge(receivers []History) History {
	merged := s.Next()
	own := len(merged)
	for _, h := range receivers {
		merged = slices.Concat(merged, merged.missing(h))
	}
	if len(merged) == own {
		return merged
	}
	return merged.with(s.Digest)
}

// WouldUndo reports whether a receiver has an update that the sender s lacks. That does not matter if both have the
// same files, as when a deployment tool has brought a restored host up to date.
func (s State) WouldUndo(receiver State) bool {
	return s.Digest != receiver.Digest && len(s.Next().missing(receiver.History)) > 0
}

// DivergesFrom reports whether each host has recorded an update that the other lacks.
func (s State) DivergesFrom(other State) bool {
	return len(s.History.missing(other.History)) > 0 && len(other.History.missing(s.History)) > 0
}
