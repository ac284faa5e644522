package stream

import (
	"bytes"
	"time"
)

// piece is a line of an answer, or a part of one.
type piece struct {
	text         []byte // with the time stamp
	stamp        int    // the stamp's length; 0: it has none
	at           time.Time
	begins, ends bool // the line
}

// mark is the client's place in a log: the first line with the latest time stamp, and all
// bytes since. A line's text does not tell it from others, and neither does its stamp alone:
// CRI-O gives one stamp to all lines that it reads at once.
type mark struct {
	at     time.Time
	before time.Time // the stamp of the mark before; at, if there was none
	had    partial   // from that line's stamp on
	first  bool      // the client has nothing before that line
	tail   *tail     // not nil: the line may not be the first with its stamp
}

// tail is what else identifies the lines with which tailLines has begun, while they have
// one stamp. Equal lines may precede them, and the first may be the rest of a line, to
// which the kubelet gives a stamp only at the beginning of an answer.
type tail struct {
	line    partial // the first; zero: it is not complete
	ending  []byte  // of the last line's text
	whole   bool    // the last line is complete
	matched bool    // the present answer has had these lines
}

// endingBytes is how much of a line's end is compared.
const endingBytes = 64

// appendEnding returns the end of ending and p together.
func appendEnding(ending, p []byte) []byte {
	p = p[max(0, len(p)-endingBytes):]
	return append(ending[:copy(ending, ending[max(0, len(ending)+len(p)-endingBytes):])], p...)
}

func (m *mark) set() bool    { return m.had.length > 0 }
func (m *mark) usable() bool { return m.set() && (m.tail == nil || m.tail.whole) }

// add notes a piece that the client gets; first: it is the first of all. It reports false
// if the client may have that line already.
func (m *mark) add(p piece, first, tailed bool) bool {
	switch {
	case p.stamp == 0:
	case !m.set():
		*m = mark{at: p.at, before: p.at, first: first}
		if tailed && first {
			m.tail = &tail{}
		}
	case p.at.After(m.at):
		*m = mark{at: p.at, before: m.at}
	case m.tail != nil && m.tail.matched && p.at.Equal(m.at):
		return false
	}
	if m.set() || p.stamp > 0 {
		m.extend(p)
	}
	return true
}

func (m *mark) extend(p piece) {
	m.had.add(p.text)
	if t := m.tail; t != nil {
		if p.begins {
			t.ending = t.ending[:0]
		}
		t.ending, t.whole = appendEnding(t.ending, p.text[p.stamp:]), p.ends
		if p.ends && t.line.length == 0 {
			t.line = m.had
		}
	}
}

// replay finds a mark in the answer of the next API server.
type replay struct {
	skipped bool    // something came before the marked line
	got     partial // from that line on; zero: it has not come

	// For a mark with a tail.
	found   bool   // its first line has come
	ending  []byte // of all that came
	suspect bool   // the line before the present one ends as the client's last line does
}

// take takes the next piece. It reports whether the mark has come whole, and returns what
// of the piece follows the mark.
func (r *replay) take(p piece, m *mark) (rest []byte, over bool, err error) {
	if m.tail != nil {
		if p.begins {
			r.suspect = bytes.HasSuffix(r.ending, m.tail.ending)
		}
		r.ending = appendEnding(r.ending, p.text)
	}
	if r.got.length == 0 {
		switch {
		case r.skipped && p.stamp > 0 && p.at.After(m.at.Add(time.Second)): // the first stamp may be the container's text
			return nil, false, ErrMismatch
		case p.stamp == 0 || !p.at.Equal(m.at):
			r.skipped = true
			return nil, false, nil
		case !r.skipped && !m.first:
			// The file was rotated, perhaps within a line, whose rest now has a stamp too.
			return nil, false, ErrMismatch
		}
	}
	if m.tail != nil && !r.found {
		r.got.add(p.text)
		switch {
		case !p.ends:
			return nil, false, nil
		case r.got != m.tail.line:
			r.got = partial{}
			return nil, false, nil
		case r.suspect:
			return nil, false, ErrMismatch
		}
		r.found = true
	} else {
		n := min(int64(len(p.text)), m.had.length-r.got.length)
		r.got.add(p.text[:n])
		rest = p.text[n:]
	}
	switch {
	case r.got.length < m.had.length:
		return nil, false, nil
	case r.got != m.had:
		return nil, false, ErrMismatch
	case m.tail != nil:
		m.tail.matched = true
	}
	return rest, true, nil
}
