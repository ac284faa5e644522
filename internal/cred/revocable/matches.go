package revocable

import (
	"slices"
	"strings"
)

// A revoked client's record has hashes of its matches, by which the client is found under a new name. Like [Owner],
// these functions are no methods, because the methods of [Record] are part of the public API.

const (
	matchWord = "match:"
	// settled says that no other client inherits the revocation any more.
	settled = "settled"
	// Configured is a word for one host alone: its configuration has had the revoked client.
	Configured Record = "configured"
)

// WithMatches appends the hashes that r lacks.
func WithMatches(r Record, hashes []string) Record {
	words := make([]string, len(hashes))
	for i, hash := range hashes {
		words[i] = matchWord + hash
	}
	return r.Merge(RecordOf(words...))
}

// Matches returns the hashes that were passed to [WithMatches].
func Matches(r Record) (hashes []string) {
	for _, word := range r.Words() {
		if hash, is := strings.CutPrefix(word, matchWord); is {
			hashes = append(hashes, hash)
		}
	}
	return hashes
}

// Settled returns r, with the mark that its client was deleted, or is revoked under its new name.
func Settled(r Record) Record { return r.Merge(settled) }

// IsSettled reports whether r has the mark of [Settled].
func IsSettled(r Record) bool { return slices.Contains(r.Words(), settled) }
