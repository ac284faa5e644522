package stream

import (
	"slices"
	"strconv"
	"time"
)

// Until the client has received a line, there is no [mark] to resume from. So if the client's query skips
// earlier lines, the log's last lines are read first. They mark where the client's log begins, without
// relying on the node's clock.

const (
	// precedingLines is how many lines are read in advance. Several are needed because the first one may be
	// the rest of a longer line.
	precedingLines = 4
	// emptyAfter is how long a response has to be without a line to show that the log is empty.
	emptyAfter = time.Second
)

// positionParameters are the parameters that say where a log begins.
var positionParameters = []string{"timestamps", "limitBytes", "tailLines", "sinceSeconds", "sinceTime"}

// beginning is what is known of the position where a client's log begins.
type beginning struct {
	skips  bool          // the client's query leaves out earlier lines, however few there are
	all    bool          // the query skips all earlier lines (tailLines=0)
	window time.Duration // the client's sinceSeconds
	after  mark          // the lines that precede the client's log; zero if they are not known
	empty  bool          // the log had no line for the client when the client began to follow it
	fixed  bool          // the first response has ended, so these fields are final
}

// PrecedingQuery returns the query for the lines that precede the client's log, which has to be
// sent before the first [Log.Query]. It returns false if those lines are not needed.
func (l *Log) PrecedingQuery() (string, bool) {
	without := slices.Concat(positionParameters, []string{"follow"})
	return rewrite(l.query, without, "timestamps=true", "tailLines="+strconv.Itoa(precedingLines)), l.begin.skips
}

// Preceding takes the complete response to [Log.PrecedingQuery].
func (l *Log) Preceding(body []byte, now time.Time) {
	l.heads.wasEmpty = len(body) == 0
	b := &l.begin
	since := l.since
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

// finalizeBeginning is called whenever a response has ended. If the first response had no lines, it sets the
// position from which to resume.
func (l *Log) finalizeBeginning(now time.Time) {
	b := &l.begin
	if b.fixed {
		return
	}
	b.fixed = true
	switch {
	case l.lines > 0:
		// The lines that the client has already give the position.
	case b.after.usable():
		l.mark = b.after
		l.lines = 2
		l.since = time.Time{}
	case !b.skips:
		b.empty = now.Sub(l.start) >= emptyAfter
	}
	if l.lines == 0 && b.empty {
		l.tail = false
		l.relative = false
	}
}

// Unmarked reports whether the log has no line by which its container can be recognized. The caller
// then has to make sure that the next response is of the same container.
func (l *Log) Unmarked() bool { return !l.mark.set() }

// TryPrevious makes the next queries ask for the container's previous instance, in case the container has
// restarted. It returns false if they already do.
func (l *Log) TryPrevious() bool {
	if l.previous {
		return false
	}
	l.previous = true
	l.query = askPrevious(l.query)
	return true
}

// Previous reports whether the queries ask for the container's previous instance.
func (l *Log) Previous() bool { return l.previous }

func askPrevious(query string) string { return rewrite(query, []string{"previous"}, "previous=true") }
