package stream

import (
	"slices"
	"strconv"
	"time"
)

// A log from which the client has no line yet has no mark of its own. If the client's query leaves
// out earlier lines, the log's last lines are therefore read first. They mark the place at which the
// client's log begins, without relying on the node's clock.

const (
	// precedingLines is how many lines are read for that. Several are needed because the first one
	// may be the rest of a longer line.
	precedingLines = 4
	// emptyAfter is how long a response has to be without a line to show that the log is empty.
	emptyAfter = time.Second
)

// positions are the parameters that say where a log begins.
var positions = []string{"timestamps", "limitBytes", "tailLines", "sinceSeconds", "sinceTime"}

// beginning is what is known of the place at which a client's log begins.
type beginning struct {
	skips  bool          // the client's query leaves out earlier lines, however few there are
	all    bool          // it leaves out all of them
	window time.Duration // the client's sinceSeconds
	after  mark          // the lines that precede the client's log; zero if they are not known
	empty  bool          // the log had no line for the client when the client began to follow it
	fixed  bool          // the first response has ended, so that nothing more is learnt
}

// PrecedingQuery returns the query for the lines that precede the client's log, which has to be
// sent before the first [Log.Query]. It returns false if those lines are not needed.
func (l *Log) PrecedingQuery() (string, bool) {
	return rewrite(l.query, slices.Concat(positions, []string{"follow"}), "timestamps=true", "tailLines="+strconv.Itoa(precedingLines)), l.begin.skips
}

// Preceding takes the complete response to [Log.PrecedingQuery].
func (l *Log) Preceding(body []byte, now time.Time) {
	b, since := &l.begin, l.since
	if b.window > 0 {
		since = now.Add(-b.window)
	}
	if b.empty = len(body) == 0 || since.After(now); b.empty {
		return
	}
	lines := Log{tail: true}
	if _, _, err := lines.Pass(body, true); err == nil && !lines.opaque && (b.all || lines.mark.at.Before(since)) {
		b.after = lines.mark
	}
}

// fixBeginning is called whenever a response has ended. After the first one, it gives a log without
// lines the position of its beginning.
func (l *Log) fixBeginning(now time.Time) {
	b := &l.begin
	if b.fixed {
		return
	}
	switch b.fixed = true; {
	case l.lines > 0:
	case b.after.usable():
		l.mark, l.lines, l.since = b.after, 2, time.Time{}
	case !b.skips:
		b.empty = now.Sub(l.start) >= emptyAfter
	}
	if l.lines == 0 && b.empty {
		l.tail, l.relative = false, false
	}
}

// Unmarked reports whether the log has no line by which its container can be recognized. The caller
// then has to make sure that the next response is of the same container.
func (l *Log) Unmarked() bool { return !l.mark.set() }

// TryPrevious makes the next queries ask for the container's previous life, in case the container
// has restarted. It returns false if they already do.
func (l *Log) TryPrevious() bool {
	if l.previous {
		return false
	}
	l.previous, l.query = true, askPrevious(l.query)
	return true
}

// Previous reports whether the queries ask for the container's previous life.
func (l *Log) Previous() bool { return l.previous }

func askPrevious(query string) string { return rewrite(query, []string{"previous"}, "previous=true") }
