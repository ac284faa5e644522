package emulator

import (
	"time"
	"unicode"
	"unicode/utf8"

	"golang.org/x/text/width"
)

// cell holds a character and up to two combining marks, in runeBits bits each.
type cell uint64

const (
	runeBits      = 21
	blank    cell = ' '
	// rightHalf is the second cell of a wide character.
	rightHalf cell = 0
)

// base returns the cell's character without its marks.
func (c cell) base() rune { return rune(c & (1<<runeBits - 1)) }

// Columns returns how many columns a terminal gives a character: 0, 1 or 2.
func Columns(r rune) int {
	switch {
	case r < 0x300:
		return 1
	case unicode.In(r, unicode.Mn, unicode.Me, unicode.Cf):
		return 0
	}
	if kind := width.LookupRune(r).Kind(); kind == width.EastAsianWide || kind == width.EastAsianFullwidth {
		return 2
	}
	return 1
}

// Visible replaces a character that is invisible, or reorders the text around it, with U+FFFD.
func Visible(r rune) rune {
	if unicode.IsGraphic(r) {
		return r
	}
	return unicode.ReplacementChar
}

// row is one row of the screen.
type row struct {
	cells  []cell // without the empty cells at the end
	wrapAt int    // the column at which the line continues in the next row; 0 if the line ends here

	typed    bool          // the row is part of a line in BusyBox's editor
	used     bool          // something was written since the row was cleared or scrolled in
	changed  bool          // since the row's line was last reported
	at       time.Duration // of the last change
	jumps    int           // the value of [Text.jumps] at the last change
	reported uint64        // the hash of the line that was last reported to begin in this row
}

func (r *row) reset() { *r = row{cells: r.cells[:0]} }

// pad makes the row at least n cells long.
func (r *row) pad(n int) {
	for len(r.cells) < n {
		r.cells = append(r.cells, blank)
	}
}

// appendText appends the row's text. next is the row below, or nil.
func (r *row) appendText(text []byte, next *row) []byte {
	r.pad(r.wrapAt)
	cells := r.cells
	// Line editors fill the last column with a blank if a wide character does not fit there.
	n := len(cells)
	endsInPadding := r.wrapAt > 0 && n > 1 && cells[n-1] == blank && cells[n-2] == rightHalf
	nextStartsWide := next != nil && len(next.cells) > 1 && next.cells[1] == rightHalf
	if endsInPadding && nextStartsWide {
		cells = cells[:n-1]
	}
	for _, c := range cells {
		if c-1 < utf8.RuneSelf-1 { // ASCII without marks; rightHalf wraps around
			text = append(text, byte(c))
			continue
		}
		for ; c != 0; c >>= runeBits {
			text = utf8.AppendRune(text, c.base())
		}
	}
	return text
}
