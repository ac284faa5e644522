package stream

import (
	"strconv"
	"time"
)

// An API server that loses its kubelet ends a followed log in order, as if the container had ended.
// To tell the two apart, the log's last lines are followed once more. If the container has ended,
// that response ends at once too, and with the client's last bytes.

const (
	// spareLines allows for long lines, whose parts a kubelet counts as lines.
	spareLines = 8
	// maxEndLines bounds the lines that are asked for.
	maxEndLines = 1000
)

// EndQuery returns the query for the last lines of the container's log, or of the log of its previous
// life. It returns false if there is no use in sending that query.
func (l *Log) EndQuery(now time.Time, previous bool) (string, bool) {
	l.fixBeginning(now)
	query, lines := l.query, "tailLines="+strconv.Itoa(min(l.mark.lines+spareLines, maxEndLines))
	if previous {
		query = askPrevious(query)
	}
	if l.Unmarked() && !l.since.IsZero() {
		return rewrite(query, []string{"timestamps", "limitBytes", "tailLines"}, "timestamps=true", lines), !previous
	}
	return rewrite(query, positions, "timestamps=true", lines), !previous || !l.previous && !l.Unmarked()
}

// HasAll reports whether the client has all lines of a complete response to [Log.EndQuery].
func (l *Log) HasAll(body []byte, previous bool) bool {
	if _, stamp := readStamp(body); stamp == 0 {
		// The file was rotated after the last line, or the body says that the container was removed.
		// Neither shows that a previous life was the client's.
		return !previous
	}
	var end partial
	end.add(body[max(0, int64(len(body))-l.mark.had.length):])
	return l.mark.set() && end == l.mark.had
}
