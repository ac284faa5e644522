package stream

import (
	"bytes"
	"net/url"
	"strconv"
	"time"
)

const (
	// replayMargin is how long before the client's last lines a resumed log begins. A kubelet omits every
	// line with an earlier time stamp than the requested one, even a line that was written later.
	// Such lines come from the container's other output stream, or appear after the node's clock
	// was set back.
	replayMargin = time.Minute
	// relativeQueryAge is how long a query with tailLines or sinceSeconds can be repeated and still select
	// the same lines.
	relativeQueryAge = 2 * time.Second
)

// Log is a container's log that a client follows, over all API servers that serve it in turn. It is
// not safe for concurrent use.
//
// The API servers are asked for time stamps, which are removed again if the client did not ask for them. To
// resume the log, the next API server is asked for the lines since shortly before the client's last ones. Its
// response is skipped up to the last byte that the client has: see [mark]. If that byte does not arrive
// again, the log file was rotated or the container has restarted. A line may then be missing, so the log
// ends, unless the container's previous instance has that byte.
type Log struct {
	query    string    // the client's query
	stamps   bool      // the client asked for time stamps
	tail     bool      // the client asked for tailLines
	relative bool      // the client asked for sinceSeconds
	since    time.Time // the client's sinceTime
	start    time.Time // the time of the first request
	limit    int64     // how many more bytes the client's limitBytes allows
	limited  bool      // the client asked for limitBytes
	previous bool      // the query asks for the container's previous instance
	begin    beginning
	heads    heads

	responded bool
	plain     bool // the API server is sent the client's original query
	opaque    bool // the response is passed on unparsed
	lines     int  // how many lines the client has, even in part; counted only up to 2
	inside    bool // the response's last line is not complete
	mark      mark
	replay    *replay // nil once the response is past the bytes that the client already has
}

// NewLog returns the Log for a client's query. It returns nil for a query that cannot be resumed,
// which goes to the API server unchanged.
func NewLog(rawQuery string) *Log {
	query, err := url.ParseQuery(rawQuery)
	// If only stdout or stderr is requested, a kubelet still places the time stamps by the line ends
	// of both.
	oneStream := query.Has("stream") && query.Get("stream") != "All"
	if err != nil || !isTrue(query, "follow") || oneStream {
		return nil
	}
	l := &Log{
		query: rawQuery, stamps: isTrue(query, "timestamps"), previous: isTrue(query, "previous"),
		tail: query.Has("tailLines"), relative: query.Has("sinceSeconds"), limited: query.Has("limitBytes"),
	}
	// A kubelet would count the added time stamps towards limitBytes, so the limit is applied here.
	if l.limit, err = strconv.ParseInt(query.Get("limitBytes"), 10, 64); l.limited && (err != nil || l.limit < 1) {
		return nil
	}
	l.since, _ = time.Parse(time.RFC3339, query.Get("sinceTime")) // the API server refuses any other form
	seconds, _ := strconv.ParseInt(query.Get("sinceSeconds"), 10, 32)
	l.begin = beginning{all: query.Get("tailLines") == "0", window: time.Duration(seconds) * time.Second}
	l.begin.skips = l.begin.all || l.relative || !l.since.IsZero()
	return l
}

// Query returns the query for the next API server. It returns false if the log cannot be resumed,
// because a line might be lost or repeated.
func (l *Log) Query(now time.Time) (string, bool) {
	switch {
	case l.plain && l.heads.wasEmpty: // all lines are due
		return rewrite(l.query, []string{"tailLines", "sinceSeconds"}), !l.opaque
	case l.plain:
		fixedStart := !l.tail && !l.relative
		selectsSameLines := fixedStart || l.heads.repeats || now.Sub(l.start) < relativeQueryAge
		return l.query, !l.opaque && selectsSameLines
	case !l.responded:
		l.start = now
		return rewrite(l.query, []string{"timestamps", "limitBytes"}, "timestamps=true"), true
	}
	l.finalizeBeginning(now)
	if !l.Resumable() {
		return "", false
	}
	if l.Unmarked() {
		return rewrite(l.query, []string{"timestamps", "limitBytes", "tailLines", "sinceSeconds"}, "timestamps=true"), true
	}
	since := l.mark.before.Add(-replayMargin)
	if since.Before(l.since) {
		since = l.since
	}
	sinceTime := "sinceTime=" + url.QueryEscape(since.UTC().Format(time.RFC3339))
	return rewrite(l.query, positionParameters, "timestamps=true", sinceTime), true
}

// Plain makes the next query the client's original one. It returns false if the last query already
// was.
func (l *Log) Plain() bool {
	added := !l.plain && (!l.stamps || l.limited)
	l.plain = l.plain || added
	return added
}

// Resumable reports whether the log can be resumed. Before the first line, that is certain only
// once the first response has ended.
func (l *Log) Resumable() bool {
	mayStartOver := l.lines == 0 && (l.begin.empty || !l.begin.fixed)
	return !l.opaque && (l.mark.usable() || mayStartOver)
}

// Answer is called with the headers of an API server's 200. It returns false if the response cannot
// continue the log.
func (l *Log) Answer(_, contentEncoding string) bool {
	encoded := contentEncoding != "" && contentEncoding != "identity"
	if l.responded && encoded {
		return false
	}
	l.responded = true
	l.opaque = encoded || l.plain
	l.inside = false
	l.replay = nil
	if !l.opaque && l.mark.usable() {
		l.replay = &replay{}
	}
	return true
}

// Over reports whether a clean end of the response has to be taken for the end of the log, because
// the response has no time stamps by which that could be checked. See [Log.EndQuery].
func (l *Log) Over(time.Time) bool { return l.opaque }

// HasStamps reports whether the client has asked for time stamps.
func (l *Log) HasStamps() bool { return l.stamps }

// Full reports whether the client has as many bytes as it has asked for with limitBytes.
func (l *Log) Full() bool { return l.limited && l.limit == 0 }

// Whole is always true, because a log can end or be resumed after any byte. The rest of a line,
// such as a prompt, may never arrive.
func (l *Log) Whole() bool { return true }

// Settled reports whether the replay of the lines that the client already has is over.
func (l *Log) Settled() bool { return l.replay == nil }

// Pass is [Watch.Pass] for a log. It holds back only an incomplete time stamp.
func (l *Log) Pass(buf []byte, full bool) (send []byte, rest int, err error) {
	done := 0
	out := 0
	for done < len(buf) && err == nil {
		p := buf[done:]
		if end := bytes.IndexByte(p, '\n'); end >= 0 && !l.opaque {
			p = p[:end+1]
		} else if !l.opaque && !l.inside && (!full || done > 0) && mayBePartialStamp(p) {
			break
		}
		done += len(p)
		p, err = l.take(p)
		if out+len(p) != done {
			copy(buf[out:], p)
		}
		out += len(p)
	}
	if l.limited {
		out = int(min(int64(out), l.limit))
		l.limit -= int64(out)
	}
	return buf[:out], len(buf) - done, err
}

// take processes a line, or the next piece of a line, and returns the bytes that the client gets.
func (l *Log) take(text []byte) ([]byte, error) {
	if l.opaque {
		return text, nil
	}
	p := piece{text: text, begins: !l.inside, ends: text[len(text)-1] == '\n'}
	if p.begins {
		p.at, p.stamp = readStamp(text)
	}
	l.inside = !p.ends
	if l.replay != nil {
		rest, over, err := l.replay.take(p, &l.mark)
		if over {
			l.replay = nil
			l.mark.extend(piece{text: rest, ends: p.ends})
		}
		return rest, err
	}
	if p.begins && p.stamp == 0 && !l.mark.set() {
		if err := l.unstamped(text); err != nil {
			return nil, err
		}
	}
	if !l.mark.add(p, l.lines == 0, l.tail) {
		return nil, ErrMismatch
	}
	if p.begins {
		l.lines = min(l.lines+1, 2)
	}
	if l.stamps {
		return text, nil
	}
	return text[p.stamp:], nil
}

// unstamped handles a line without a time stamp that precedes all lines with one. A kubelet sends
// the rest of a line in this way, if the line was written in parts and the requested time falls
// between the parts. Any other such line is an error message, or does not come from a kubelet.
func (l *Log) unstamped(line []byte) error {
	hasTime := l.relative || !l.since.IsZero()
	isRest := hasTime && l.heads.kubelet
	switch {
	case l.lines == 0 && !isRest && startsWithDate(line) && l.Plain():
		// The line may have a time stamp in a format that the heads have not shown.
		return ErrPlain
	case l.lines > 0, !hasTime:
		l.opaque = true
	}
	return nil
}
