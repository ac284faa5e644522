package stream

import (
	"bytes"
	"time"
)

// piece is a line of a response, or a part of a line.
type piece struct {
	text         []byte // includes the time stamp
	stamp        int    // the length of the time stamp; 0 if there is none
	at           time.Time
	begins, ends bool // the piece is the start of its line; the piece is the end of its line
}

// mark is the client's position in a log: the first line with the latest time stamp, and all bytes
// since. Neither its text nor its time stamp alone identifies a line. Texts repeat, and CRI-O gives
// the same stamp to all lines that it reads at once.
type mark struct {
	at     time.Time
	before time.Time   // the stamp of the previous mark; equal to at if there was none
	had    fingerprint // the client's bytes from the marked line's stamp on
	lines  int         // how many lines have begun since, including the marked one
	first  bool        // the marked line is the client's first line
	tail   *tail       // set if the marked line may not be the log's first line with its stamp
}

// tail helps to identify the first lines of a tailLines response, as long as all lines have the
// same time stamp. Two things make those lines ambiguous. Identical lines may precede them in the
// log. And the first one may be the rest of a line, to which the kubelet gives a stamp only at the
// start of a response.
type tail struct {
	line    fingerprint // the first line; zero while it is not complete
	ending  []byte      // the last bytes of the last line's text
	whole   bool        // the last line is complete
	matched bool        // the current response has replayed these lines
}

// endingBytes is how much of a line's end is compared.
const endingBytes = 64

// appendEnding appends p to ending, and returns the last endingBytes of the result.
func appendEnding(ending, p []byte) []byte {
	p = p[max(0, len(p)-endingBytes):]
	return append(ending[:copy(ending, ending[max(0, len(ending)+len(p)-endingBytes):])], p...)
}

func (m *mark) set() bool    { return m.had.length > 0 }
func (m *mark) usable() bool { return m.set() && (m.tail == nil || m.tail.whole) }

// add records a piece that the client gets. first is true for the very first piece, and tailed if
// the client asked for tailLines. add returns false if the client may already have that line.
func (m *mark) add(p piece, first, tailed bool) bool {
	switch {
	case p.stamp == 0:
		// A piece without a time stamp cannot move the mark.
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
	if p.begins {
		m.lines++
	}
	if t := m.tail; t != nil {
		if p.begins {
			t.ending = t.ending[:0]
		}
		t.ending = appendEnding(t.ending, p.text[p.stamp:])
		t.whole = p.ends
		if p.ends && t.line.length == 0 {
			t.line = m.had
		}
	}
}

// replay finds a mark in the response of the next API server.
type replay struct {
	skipped bool        // other bytes came before the marked line
	got     fingerprint // the bytes from the marked line on; zero until that line has arrived

	// These fields are used for a mark with a tail.
	found   bool   // the tail's first line has arrived
	ending  []byte // the last bytes that have arrived
	suspect bool   // the previous line ends in the same bytes as the client's last line
}

// take processes the next piece. over is true once the whole mark has arrived, and rest is then the
// part of the piece that follows the mark.
func (r *replay) take(p piece, m *mark) (rest []byte, over bool, err error) {
	if m.tail != nil {
		if p.begins {
			r.suspect = bytes.HasSuffix(r.ending, m.tail.ending)
		}
		r.ending = appendEnding(r.ending, p.text)
	}
	if r.got.length == 0 {
		switch {
		case r.skipped && p.stamp > 0 && p.at.After(m.at.Add(time.Second)):
			// The first piece is exempt: its apparent stamp may be the container's own text.
			return nil, false, ErrMismatch
		case p.stamp == 0 || !p.at.Equal(m.at):
			r.skipped = true
			return nil, false, nil
		case !r.skipped && !m.first:
			// The file was rotated, perhaps in the middle of a line, whose rest now has its own
			// stamp.
			return nil, false, ErrMismatch
		}
	}
	if m.tail != nil && !r.found {
		r.got.add(p.text)
		switch {
		case !p.ends:
			return nil, false, nil
		case r.got != m.tail.line:
			r.got = fingerprint{}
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
