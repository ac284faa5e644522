package terminal

import (
	"slices"
	"strings"
	"unicode"
)

const (
	// maxLine is where a line is broken, in characters.
	maxLine = 1 << 16
	// maxEdited is the longest line in which characters are inserted and deleted, which takes
	// time in proportion to its length.
	maxEdited = 4096
	// maxMove bounds how many blanks a sequence of a few bytes adds.
	maxMove = 256
)

// Text turns a terminal's output into lines without control characters. Within a line it does what
// a terminal does: carriage return, backspace and the sequences of line editors overwrite and erase.
// A move to another line ends the line.
type Text struct {
	Line func(string) // receives each line, without its end

	parser parser
	line   []rune
	column int // may be beyond the line's end
}

// Add takes the next piece of output.
func (t *Text) Add(text string) { t.parser.parse(text, t) }

// Flush ends the current line, unless it is empty.
func (t *Text) Flush() {
	if slices.ContainsFunc(t.line, func(r rune) bool { return r != ' ' }) {
		t.end()
	}
	t.line, t.column = t.line[:0], 0
}

func (t *Text) end() {
	t.Line(strings.TrimRight(string(t.line), " "))
	t.line, t.column = t.line[:0], 0
}

func (t *Text) character(r rune) {
	switch {
	case r == '\n' || r == '\v' || r == '\f':
		t.end()
	case r == '\r':
		t.column = 0
	case r == '\b':
		t.move(t.column - 1)
	case r == '\t':
		t.move(t.column/8*8 + 8)
	case unicode.IsGraphic(r):
		t.put(r)
	case r > del: // invisible, or it reorders the text around it
		t.put(unicode.ReplacementChar)
	}
}

func (t *Text) put(r rune) {
	if t.column >= maxLine {
		t.end()
	}
	for len(t.line) <= t.column {
		t.line = append(t.line, ' ')
	}
	t.line[t.column] = r
	t.column++
}

func (t *Text) move(column int) { t.column = max(0, min(column, len(t.line)+maxMove)) }

func (t *Text) escape(intermediates []byte, final byte) {
	if len(intermediates) == 0 && strings.IndexByte("8DEMc", final) >= 0 {
		t.Flush()
	}
}

func (t *Text) control(body []byte, final byte) {
	parameters, plain := numbers(make([]int, 0, 8), body)
	if !plain {
		if string(body) == "?1049" { // to or from the alternate screen
			t.Flush()
		}
		return
	}
	first := append(parameters, 0)[0]
	count, at := max(first, 1), min(t.column, len(t.line))
	switch final {
	case 'A', 'B', 'E', 'F', 'H', 'd', 'e', 'f', 'u':
		t.Flush()
	case 'C', 'a':
		t.move(t.column + count)
	case 'D':
		t.move(t.column - count)
	case 'G', '`':
		t.move(count - 1)
	case 'J': // what a cleared screen has shown is kept
		if first != 0 {
			t.Flush()
		} else {
			t.line = t.line[:at]
		}
	case 'K':
		t.erase(first, at)
	case 'X':
		t.blank(at, at+count)
	case 'P':
		if len(t.line) <= maxEdited {
			t.line = slices.Delete(t.line, at, min(at+count, len(t.line)))
		}
	case '@':
		if len(t.line) <= maxEdited {
			t.line = slices.Insert(t.line, at, slices.Repeat([]rune{' '}, min(count, maxMove))...)
		}
	}
}

// erase erases the line from the cursor on (0), up to the cursor (1), or as a whole (2).
func (t *Text) erase(part, at int) {
	switch part {
	case 0:
		t.line = t.line[:at]
	case 1:
		t.blank(0, at+1)
	case 2:
		t.line = t.line[:0]
		t.move(t.column)
	}
}

func (t *Text) blank(from, to int) {
	for i := from; i < min(to, len(t.line), from+maxEdited); i++ {
		t.line[i] = ' '
	}
}
