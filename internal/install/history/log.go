package history

import (
	"crypto/sha256"
	"encoding/hex"
	"slices"
	"time"

	"github.com/kuberelay/kuberelay/internal/os/filestate"
)

// Absent is the [Version.Hash] of a file that does not exist.
const Absent = ""

// Version is one content that a file has had.
type Version struct {
	// ID is derived from the previous ID and Hash, so a file that returns to an earlier content has a new version. That
	// is how the removal of the latest user differs from a file that never had the user.
	//
	// It is empty for the content that the file had when its host began to record versions. Any version may replace that.
	ID string `json:"id,omitempty"`
	// Hash is the SHA-256 of the content on this host, in hex.
	Hash string `json:"hash,omitempty"`
	// Time decides only which versions are forgotten first.
	Time time.Time `json:"time,omitzero"`
}

// Log lists the versions that a host has had of one file. The last one is the present one. No method changes a log.
type Log []Version

// Last returns the present version, or the zero value.
func (l Log) Last() Version {
	if len(l) == 0 {
		return Version{}
	}
	return l[len(l)-1]
}

// With returns the log of a file that has a content now. It has a further version if that has changed.
func (l Log) With(hash string) Log {
	if l.Last().Hash == hash {
		return l
	}
	return append(slices.Clip(l), Version{ID: nextID(l.Last().ID, hash), Hash: hash, Time: now()})
}

// As returns the log of a file whose content has changed without an edit, so that it stays the same version. A host
// with other directories has other paths in its files, and a sender that cannot write has no version for its content.
func (l Log) As(hash string) Log {
	if len(l) == 0 {
		return Log{{Hash: hash}}
	}
	l = slices.Clone(l)
	l[len(l)-1].Hash = hash
	return l
}

// HasContent reports whether any version has had a content.
func (l Log) HasContent(hash string) bool {
	return slices.ContainsFunc(l, func(v Version) bool { return v.Hash == hash })
}

// ancestor returns the indexes of the latest version of other that l has too; -1 if there is none.
func (l Log) ancestor(other Log) (inOwn, inOther int) {
	index := make(map[string]int, len(l))
	for i, v := range l {
		index[v.ID] = i
	}
	for j, v := range slices.Backward(other) {
		if i, found := index[v.ID]; found {
			return i, j
		}
	}
	return -1, -1
}

// Includes reports whether the host of l has had the present version of other. The same content counts too, as a
// deployment tool brings it to both, but not from before the last version that they have in common.
func (l Log) Includes(other Log) bool {
	if other.Last().ID == "" {
		return true
	}
	inOwn, inOther := l.ancestor(other)
	return inOther == len(other)-1 || l[max(inOwn, 0):].HasContent(other.Last().Hash)
}

// IsRelatedTo reports whether both logs have a version in common, apart from the first one of a record.
func (l Log) IsRelatedTo(other Log) bool {
	inOwn, _ := l.ancestor(other)
	return inOwn >= 0 && l[inOwn].ID != ""
}

// Merge returns the log of a file that has the sender's content now. It keeps the receiver's own latest versions,
// or a third host that lacks them could undo them.
func (l Log) Merge(sender Log) Log {
	inSender, inOwn := sender.ancestor(l)
	last := len(sender) - 1
	switch {
	case inSender < last:
		own := slices.DeleteFunc(slices.Clone(l[inOwn+1:]), func(v Version) bool { return v.ID == "" })
		return slices.Concat(sender[:last], own, sender[last:])
	case l.Last().Hash == sender.Last().Hash: // the receiver may have returned to that content
		return l
	}
	return sender
}

// Hash returns the [Version.Hash] of a content: its SHA-256 in hex.
func Hash(content []byte) string {
	sum := sha256.Sum256(content)
	return hex.EncodeToString(sum[:])
}

// HashOfFile returns the [Version.Hash] of a file.
func HashOfFile(path string) string {
	if !filestate.Exists(path) {
		return Absent
	}
	return Hash(filestate.Content(path))
}
