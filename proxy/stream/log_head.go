package stream

import (
	"bytes"
	"slices"
	"strconv"
)

// Only a kubelet's time stamps can be removed again. A virtual node may write them in another form, or ignore the
// parameter while the container's own lines begin with such stamps. One response does not show which applies. So
// the first bytes of a response, its head, are also read without time stamps. That is the sample. If only the
// response has a kubelet's stamp, the node has added it. Otherwise the heads of the whole log, which stay the same
// while it grows, are compared without time stamps and with them.

// HeadBytes is the longest head that is compared. A head also ends with its first line.
const HeadBytes = 64

// heads is what is known of a log's first bytes.
type heads struct {
	read     bool   // they are not requested again
	wasEmpty bool   // the log had no line when the client began to follow it
	sample   string // empty until it is read, and once the heads are read
	kubelet  bool   // the node is known to add time stamps as a kubelet does
	repeats  bool   // the client's own query is known to return the first line again
}

// startsAtHead reports whether the client's log begins with the log's first line.
func (l *Log) startsAtHead() bool { return l.heads.wasEmpty || !l.tail && !l.begin.skips }

// HeadQueries returns the queries for the heads that are needed next, if any. first is the beginning of the
// preceding lines, or else of the client's log, or nil if neither has arrived. Until there are no more queries, the
// bytes of a response must not be passed on.
func (l *Log) HeadQueries(first []byte) []string {
	h := &l.heads
	if h.read || l.stamps || l.plain || l.opaque || h.wasEmpty && first == nil {
		return nil
	}
	without := slices.Concat(positionParameters, []string{"follow"})
	limit := "limitBytes=" + strconv.Itoa(HeadBytes)
	plain := rewrite(l.query, without, limit)
	stamped := rewrite(l.query, without, limit, "timestamps=true")
	switch {
	case h.sample != "" && l.startsAtHead():
		return []string{stamped}
	case h.sample != "":
		return []string{plain, stamped}
	case l.startsAtHead():
		return []string{plain}
	case l.begin.skips:
		return []string{rewrite(l.query, without, limit, "tailLines="+strconv.Itoa(precedingLines))}
	}
	return []string{rewrite(l.query, []string{"timestamps", "limitBytes", "follow"}, limit)}
}

// Heads takes the responses to [Log.HeadQueries], or nil if a request has failed. The node then counts as a
// kubelet. The head of an empty log is needed once more, at its first line. After [ErrPlain], the current response
// has to be replaced with one to the next [Log.Query].
func (l *Log) Heads(first []byte, bodies [][]byte) error {
	h := &l.heads
	sample := h.sample
	h.sample = ""
	empty := slices.ContainsFunc(bodies, func(body []byte) bool { return len(body) == 0 })
	switch {
	case empty && sample == "" && !h.wasEmpty:
		h.wasEmpty = true
	case empty || bodies == nil:
		h.read = true
	case sample != "":
		h.read = true
		return l.compareHeads(first, []byte(sample), bodies)
	case hasStamp(first) && !hasStamp(bodies[0]):
		h.read = true
		h.kubelet = true
	default:
		h.sample = string(bodies[0])
	}
	return nil
}

// compareHeads decides how the node's responses are passed on. The last of the bodies has time stamps. If it is the
// only one, the sample is the head without them.
func (l *Log) compareHeads(first, sample []byte, bodies [][]byte) error {
	plain := sample
	if len(bodies) > 1 {
		plain = bodies[0]
	}
	stamped := bodies[len(bodies)-1]
	_, stamp := readStamp(stamped)
	addsNone := len(plain) >= stamp && beginAlike(plain, stamped)
	if !addsNone && stamp > 0 {
		l.heads.kubelet = true
		return nil
	}
	l.plain = true
	l.heads.repeats = bytes.Contains(first, sample) || beginAlike(first, stamped)
	// A node that follows only new lines would not send the first one again.
	onlyNew := l.responded && l.startsAtHead() && !l.heads.repeats
	if addsNone || onlyNew {
		l.opaque = true
		return nil
	}
	return ErrPlain
}

// beginAlike reports whether one of a and b begins with the other.
func beginAlike(a, b []byte) bool { return bytes.HasPrefix(a, b) || bytes.HasPrefix(b, a) }

func hasStamp(line []byte) bool {
	_, stamp := readStamp(line)
	return stamp > 0
}
