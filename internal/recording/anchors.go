package recording

import (
	"bytes"
	"encoding/json"
	"io"
	"maps"
	"slices"
)

// The annotations of an audit event about a recording. The last two name an entry of an index.
const (
	AnnotationFile      = "kuberelay/recording"
	AnnotationHash      = "kuberelay/recording-sha256"
	AnnotationFailure   = "kuberelay/recording-failure"
	AnnotationChain     = "kuberelay/recording-chain"
	AnnotationDirectory = "kuberelay/recording-directory"
)

// anchors are the entries that audit events name, by the directory that the events name: each
// directory of a host has its own chain.
type anchors map[string]*chainAnchors

type chainAnchors struct {
	hashes map[int64]string // by number
	// ours means that the chain is the one that is verified: it has the same path, or one of
	// the same entries, as a copy has.
	ours     bool
	twice    int64  // the first number that has had two hashes
	diverged string // where the index first differs, as all later entries then do
}

func (a anchors) read(log io.Reader) error {
	lines := scanLines(log, maxEntry)
	for lines.Scan() {
		var event struct{ Annotations map[string]string }
		if !bytes.Contains(lines.Bytes(), []byte(AnnotationChain)) || json.Unmarshal(lines.Bytes(), &event) != nil {
			continue
		}
		if l, ok := parseLink(event.Annotations[AnnotationChain]); ok {
			a.add(event.Annotations[AnnotationDirectory], l)
		}
	}
	return lines.Err()
}

// add keeps the first of two hashes: an index that was cut short goes on with numbers that it has had.
func (a anchors) add(directory string, l link) {
	if a[directory] == nil {
		a[directory] = &chainAnchors{hashes: make(map[int64]string)}
	}
	switch c := a[directory]; {
	case c.hashes[l.number] == "":
		c.hashes[l.number] = l.hash
	case c.hashes[l.number] != l.hash && c.twice == 0:
		c.twice = l.number
	}
}

// confirm reports whether an audit event has the entry.
func (a anchors) confirm(l link, where string) (confirmed bool) {
	for _, c := range a {
		switch hash, named := c.hashes[l.number]; {
		case hash == l.hash:
			c.ours, confirmed = true, true
		case named && c.diverged == "":
			c.diverged = where
		}
	}
	return confirmed
}

// judge tells a verifier what the audit logs contradict, and returns the last entry that they name.
func (a anchors) judge(v *verifier) (last int64) {
	for _, directory := range slices.Sorted(maps.Keys(a)) {
		c := a[directory]
		if !c.ours && directory != v.dir {
			v.note("not compared: what the audit log says of the other directory %q", directory)
			continue
		}
		if c.twice != 0 {
			v.problem("the audit log has two different entries %d: the index was cut short or begun anew, or the log is also another host's", c.twice)
		}
		if c.diverged != "" {
			v.problem("%s is not the one that the audit log has: it, or one before it, was changed", c.diverged)
		}
		last = slices.Max(slices.AppendSeq([]int64{last}, maps.Keys(c.hashes)))
	}
	return last
}
