package recording

import (
	"bufio"
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"io"
	"maps"
	"slices"
)

// The annotations of an audit event about a recording. The last two name an entry of an index.
const (
	AnnotationFile      = "kuberelay/recording"           // the file of a recording
	AnnotationHash      = "kuberelay/recording-sha256"    // the hash of that file
	AnnotationFailure   = "kuberelay/recording-failure"   // why the recording is incomplete
	AnnotationChain     = "kuberelay/recording-chain"     // its entry in the index
	AnnotationDirectory = "kuberelay/recording-directory" // its directory
)

// annotationHost is in every event that package audit writes.
const annotationHost = "kuberelay/host" // the host that wrote the event: its gossip.nodeName, or else its host name

// anchors are the index entries that audit events name. Each directory of each host has its own chain.
type anchors map[chainName]*chainAnchors

// chainName identifies a chain. The host is optional in an audit event.
type chainName struct{ host, directory string }

func (n chainName) String() string {
	if n.host == "" {
		return fmt.Sprintf("%q", n.directory)
	}
	return fmt.Sprintf("%q of host %q", n.directory, n.host)
}

type chainAnchors struct {
	hashes   map[int64]string // by entry number
	twice    int64            // the first entry number that was seen with two different hashes
	compared bool             // the chain was compared with a directory
}

// comparison is what a verifier has found out about one chain.
type comparison struct {
	shared   bool   // the index has one of the chain's entries, so it is that chain or a copy
	diverged string // where the index first differs, as all later entries then do
}

func readAnchors(logs []io.Reader) (anchors, error) {
	a := make(anchors)
	for _, log := range logs {
		lines := bufio.NewScanner(log)
		lines.Buffer(nil, maxEntry)
		lines.Split(splitAuditLog)
		for lines.Scan() {
			var event struct{ Annotations map[string]string }
			if !bytes.Contains(lines.Bytes(), []byte(AnnotationChain)) || json.Unmarshal(lines.Bytes(), &event) != nil {
				continue
			}
			if l, ok := parseLink(event.Annotations[AnnotationChain]); ok {
				a.add(chainName{event.Annotations[annotationHost], event.Annotations[AnnotationDirectory]}, l)
			}
		}
		if err := lines.Err(); err != nil {
			return nil, fmt.Errorf("read the audit log: %w", err)
		}
	}
	return a, nil
}

// splitAuditLog is [bufio.ScanLines], but skips the NULs that logrotate's copytruncate can leave before a line.
func splitAuditLog(data []byte, atEOF bool) (int, []byte, error) {
	text := bytes.TrimLeft(data, "\x00")
	skipped := len(data) - len(text)
	advance, token, err := bufio.ScanLines(text, atEOF)
	return skipped + advance, token, err
}

// add records an entry that an audit event names. A truncated index reuses entry numbers, so a number
// can have two hashes; add keeps the first.
func (a anchors) add(name chainName, l link) {
	if a[name] == nil {
		a[name] = &chainAnchors{hashes: make(map[int64]string)}
	}
	switch c := a[name]; {
	case c.hashes[l.number] == "":
		c.hashes[l.number] = l.hash
	case c.hashes[l.number] != l.hash && c.twice == 0:
		c.twice = l.number
	}
}

func (a anchors) names() []chainName {
	return slices.SortedFunc(maps.Keys(a), func(x, y chainName) int {
		return cmp.Or(cmp.Compare(x.host, y.host), cmp.Compare(x.directory, y.directory))
	})
}

// notCompared returns a note for each chain that belongs to none of the verified directories.
func (a anchors) notCompared() (notes []string) {
	for _, name := range a.names() {
		if !a[name].compared {
			notes = append(notes, "not compared: what the audit log says of the other directory "+name.String())
		}
	}
	return notes
}

// confirm reports whether an audit event has the entry.
func (v *verifier) confirm(l link, where string) (confirmed bool) {
	for name, chain := range v.anchors {
		c := v.comparisons[name]
		switch hash, named := chain.hashes[l.number]; {
		case hash == l.hash:
			c.shared = true
			confirmed = true
			v.hostKnown = v.hostKnown || name.host != ""
		case named && c.diverged == "":
			c.diverged = where
		}
		v.comparisons[name] = c
	}
	return confirmed
}

// checkAnchors reports where the audit logs contradict the index, and returns the highest entry number that
// they name.
func (v *verifier) checkAnchors() (last int64) {
	for _, name := range v.anchors.names() {
		chain := v.anchors[name]
		c := v.comparisons[name]
		// The path alone identifies a chain, unless the chain is known to be another host's.
		samePlace := name.directory == v.dir && (name.host == "" || v.hosts[name.host] || !v.hostKnown)
		if !c.shared && !samePlace {
			continue
		}
		chain.compared = true
		if chain.twice != 0 {
			v.problem("the audit log has two different entries %d: the index was truncated or recreated, or the log is also that of another host with the same name or of v0.2.0", chain.twice)
		}
		if c.diverged != "" {
			v.problem("%s is not the one that the audit log has: it, or one before it, was changed", c.diverged)
		}
		last = slices.Max(slices.AppendSeq([]int64{last}, maps.Keys(chain.hashes)))
	}
	return last
}
