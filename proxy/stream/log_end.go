package stream

import (
	"bytes"
	"strconv"
	"time"
)

// An API server that loses its kubelet ends a followed log cleanly, as if the container had ended. To tell
// the two apart, the log's last lines are followed once more. If the container has ended, that response ends
// at once too, and with the client's last bytes.

const (
	// spareLines is how many extra lines are requested, because a kubelet counts each part of a long line as
	// a line.
	spareLines = 8
	// maxEndLines bounds the lines that are asked for.
	maxEndLines = 1000
)

// EndQuery returns the query for the last lines of the container's log, or of the log of its previous
// instance. It returns false if there is no use in sending that query.
func (l *Log) EndQuery(now time.Time, previous bool) (string, bool) {
	l.finalizeBeginning(now)
	query := l.query
	lines := "tailLines=" + strconv.Itoa(min(l.mark.lines+spareLines, maxEndLines))
	if previous {
		query = askPrevious(query)
	}
	switch {
	case l.Unmarked() && !l.since.IsZero():
		return rewrite(query, []string{"timestamps", "limitBytes", "tailLines"}, "timestamps=true", lines), !previous
	case l.Unmarked() && l.relative:
		seconds := int64((l.begin.window + now.Sub(l.start)) / time.Second)
		return rewrite(query, positionParameters, "timestamps=true", lines, "sinceSeconds="+strconv.FormatInt(seconds, 10)), !previous
	}
	markedInCurrent := !l.previous && !l.Unmarked()
	useful := !previous || markedInCurrent
	return rewrite(query, positionParameters, "timestamps=true", lines), useful
}

// HasAll reports whether the client has all lines of a complete response to [Log.EndQuery].
func (l *Log) HasAll(body []byte, previous bool) bool {
	if _, stamp := readStamp(body); stamp == 0 {
		// The file was rotated after the last line, or the body says that the container was removed. Neither
		// shows that the client was following the previous instance.
		return !previous
	}
	m := &l.mark
	if l.lines == 0 {
		m = &l.begin.after
	}
	if m.ends(body) {
		return true
	}
	// Another instance may well end with the same text, so only the current one is compared without a stamp.
	return !previous && !l.previous && m.endsLongLine(body)
}

// ends reports whether a response ends with the marked bytes.
func (m *mark) ends(body []byte) bool {
	var end fingerprint
	end.add(body[max(0, int64(len(body))-m.had.length):])
	return m.set() && end == m.had
}

// endsLongLine reports whether the marked line is the rest of a response's last line. A kubelet
// gives that rest a later stamp than the whole line: see [tail].
func (m *mark) endsLongLine(body []byte) bool {
	last := body[bytes.LastIndexByte(body[:len(body)-1], '\n')+1:]
	at, stamp := readStamp(last)
	return m.tail != nil && m.lines == 1 && stamp > 0 && at.Before(m.at) && bytes.HasSuffix(last, m.tail.ending)
}
