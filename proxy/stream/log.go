package stream

import (
	"bytes"
	"net/url"
	"time"
)

const (
	// margin is how much earlier than the client's last lines the next API server's answer
	// begins. A kubelet leaves out every line with an earlier stamp, also one that is written
	// later: by the container's other output, or after the node's clock was set back.
	margin = time.Minute
	// prompt is for how long a query with tailLines or sinceSeconds still means the same.
	prompt = 2 * time.Second
)

// Log is a container's log that a client follows, over all API servers that serve
// it in turn. It is not safe for concurrent use.
//
// The API servers are asked for time stamps, which a client that did not ask for
// them does not see. The next API server is asked for the lines since a little before
// the client's last ones, and its answer is left out up to the client's last byte: see
// [mark]. If that does not come again, the log file was rotated or the container
// restarted: a line may be missing, and the log ends.
type Log struct {
	query    string    // the client's
	stamps   bool      // the client asked for time stamps
	tail     bool      // for tailLines
	relative bool      // for sinceSeconds
	since    time.Time // for sinceTime
	start    time.Time // of the first request

	answered bool
	plain    bool // the API server is sent the client's own query
	opaque   bool // the answer is passed on unread
	lines    int  // that the client has, or has the beginning of; counted up to 2
	inside   bool // the answer's last line is not complete
	mark     mark
	replay   *replay // nil: the answer is past what the client has
}

// NewLog returns the log that a client begins to follow. It returns nil for one
// that goes to the API server as it is.
func NewLog(rawQuery string) *Log {
	query, err := url.ParseQuery(rawQuery)
	// limitBytes counts time stamps. With only one of a container's outputs, a kubelet
	// still places stamps by the line ends of both.
	if err != nil || !isTrue(query, "follow") || query.Has("limitBytes") || query.Has("stream") && query.Get("stream") != "All" {
		return nil
	}
	l := &Log{query: rawQuery, stamps: isTrue(query, "timestamps"), tail: query.Has("tailLines"), relative: query.Has("sinceSeconds")}
	l.since, _ = time.Parse(time.RFC3339, query.Get("sinceTime")) // the API server refuses another form
	return l
}

// Query returns the query for the next API server. It reports false if the log
// cannot go on, since a line might be lost or doubled.
func (l *Log) Query(now time.Time) (string, bool) {
	switch {
	case l.plain:
		return l.query, !l.opaque && (!l.tail && !l.relative || now.Sub(l.start) < prompt)
	case !l.answered:
		l.start = now
		return rewrite(l.query, []string{"timestamps"}, "timestamps=true"), true
	case !l.Resumable():
		return "", false
	}
	since := l.mark.before.Add(-margin)
	if since.Before(l.since) {
		since = l.since
	}
	return rewrite(l.query, []string{"timestamps", "tailLines", "sinceSeconds", "sinceTime"},
		"timestamps=true", "sinceTime="+url.QueryEscape(since.UTC().Format(time.RFC3339))), true
}

// Plain has the next API server sent the client's own query. It reports false if that
// is what the last one was sent.
func (l *Log) Plain() bool {
	added := !l.plain && !l.stamps
	l.plain = l.plain || added
	return added
}

// Resumable reports whether the log can go on. Before its first line it cannot: nothing
// would show that lines have come and gone meanwhile.
func (l *Log) Resumable() bool { return !l.opaque && l.mark.usable() }

// Answer takes the headers of an API server's 200.
func (l *Log) Answer(_, contentEncoding string) bool {
	encoded := contentEncoding != "" && contentEncoding != "identity"
	if l.answered && encoded {
		return false
	}
	l.answered, l.opaque, l.inside, l.replay = true, encoded || l.plain, false, nil
	if l.Resumable() {
		l.replay = &replay{}
	}
	return true
}

// Over reports that a clean end of the answer is the end of the log: the
// container has ended. An API server that shuts down breaks logs off.
func (l *Log) Over(time.Time) bool { return true }

// Whole is always true: a log can end, or go on, after any byte. The rest of a line, as of
// a prompt, may never come.
func (l *Log) Whole() bool { return true }

// Settled reports whether all has come that had to come again.
func (l *Log) Settled() bool { return l.replay == nil }

// Pass is [Watch.Pass] for a log. Only the beginning of a time stamp has to wait.
func (l *Log) Pass(buf []byte, full bool) (send []byte, rest int, err error) {
	done, out := 0, 0
	for done < len(buf) && err == nil {
		p := buf[done:]
		if end := bytes.IndexByte(p, '\n'); end >= 0 && !l.opaque {
			p = p[:end+1]
		} else if !l.opaque && !l.inside && (!full || done > 0) && stampBegins(p) {
			break
		}
		done += len(p)
		p, err = l.take(p)
		if out+len(p) != done {
			copy(buf[out:], p)
		}
		out += len(p)
	}
	return buf[:out], len(buf) - done, err
}

// take takes a line, or the next piece of one, and returns what the client gets of it.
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

// unstamped takes a line without a time stamp, before any that has one. A kubelet sends the
// rest of a line so, if the line was written in parts and the time that was asked for falls
// between them. Any other is an error message, or comes from something that is not a kubelet.
func (l *Log) unstamped(line []byte) error {
	switch {
	case l.lines == 0 && dated(line) && l.Plain(): // perhaps a stamp of another form
		return ErrPlain
	case l.lines > 0, !l.relative && l.since.IsZero():
		l.opaque = true
	}
	return nil
}
