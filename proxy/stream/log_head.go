package stream

import (
	"bytes"
	"slices"
	"strconv"
)

// Only a kubelet's time stamps can be removed again. A virtual node may write them in another form, or ignore the
// parameter while the container's own lines begin with such stamps. One response does not show which applies. So
// the log's first bytes, its head, are read without time stamps and with them, and compared.

// HeadBytes is the longest head that is compared. A head also ends with its first line.
const HeadBytes = 64

// heads is what is known of a log's first bytes.
type heads struct {
	read     bool   // they are not requested again
	wasEmpty bool   // the log had no line when the client began to follow it
	plain    []byte // the head without time stamps, until the first line is compared with it
	kubelet  bool   // the node is known to add time stamps as a kubelet does
}

// StartsAtHead reports whether the client's log begins with the log's first line. That line then serves as the
// head with time stamps.
func (l *Log) StartsAtHead() bool { return l.heads.wasEmpty || !l.tail && !l.begin.skips }

// HeadQueries returns the queries for the heads that are still needed, if any. Until there are none, the bytes of
// a response must not be passed on.
func (l *Log) HeadQueries() []string {
	if l.heads.read || l.stamps || l.plain || l.opaque {
		return nil
	}
	without := slices.Concat(positionParameters, []string{"follow"})
	limit := "limitBytes=" + strconv.Itoa(HeadBytes)
	plain := rewrite(l.query, without, limit)
	if l.StartsAtHead() {
		return []string{plain}
	}
	return []string{plain, rewrite(l.query, without, limit, "timestamps=true")}
}

// Heads takes the responses to [Log.HeadQueries], or nil if a request has failed. The node then counts as a
// kubelet. The head of an empty log is needed once more, at its first line. After [ErrPlain], the current response
// has to be replaced with one to the next [Log.Query].
func (l *Log) Heads(bodies [][]byte) error {
	h := &l.heads
	empty := slices.ContainsFunc(bodies, func(body []byte) bool { return len(body) == 0 })
	if empty && !h.wasEmpty {
		h.wasEmpty = true
		return nil
	}
	h.read = true
	switch {
	case bodies == nil || empty:
		return nil
	case len(bodies) == 1:
		h.plain = bodies[0]
		return nil
	}
	return l.compareHeads(bodies[0], bodies[1])
}

// compareHeads decides by the two heads how the node's responses are passed on.
func (l *Log) compareHeads(plain, stamped []byte) error {
	_, stamp := readStamp(stamped)
	common := min(len(plain), len(stamped))
	addsNone := common >= stamp && bytes.Equal(plain[:common], stamped[:common])
	l.heads.plain = nil
	switch {
	case !addsNone && stamp > 0:
		l.heads.kubelet = true
	case addsNone && l.responded: // the client's own query might select other lines by now
		l.opaque = true
	default:
		l.plain = true
		return ErrPlain
	}
	return nil
}
