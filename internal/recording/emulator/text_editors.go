package emulator

import (
	"slices"
)

// This file rejoins a typed command that spans several rows, for shells that handle the margin themselves.

// assumedWidth is the width that BusyBox assumes for a terminal whose size is not known yet.
const assumedWidth = 80

// shellMayFollow is called when the cursor reaches an unused row through a line feed, or the top of a cleared
// screen. Programs such as clear and top give no other sign of their end, unlike those on the alternate screen.
func (t *Text) shellMayFollow() {
	if !t.alternate {
		t.fullScreen = false
	}
}

// joinAtMargin is called before a line feed. BusyBox's line editor does not let the terminal wrap:
// it writes CR LF after the last column, which the terminal's driver turns into CR CR LF. The lines
// of a DOS file end in the same way, so a row is joined to the next one only after a prompt.
//
// Source: BusyBox, libbb/lineedit.c, put_cur_glyph_and_inc_cursor.
func (t *Text) joinAtMargin() {
	r := t.rows[t.y]
	endsInCRCRLF := t.returns == 2 && t.textEnd > 0
	atMargin := t.textEnd == t.width || t.textEnd == assumedWidth
	mayBeWrapped := endsInCRCRLF && !t.fullScreen
	if mayBeWrapped && atMargin && !t.dosLines && !r.typed {
		r.typed = r.hasPrompt()
	}
	if mayBeWrapped && r.typed {
		r.wrapAt = t.textEnd
		return
	}
	t.dosLines = endsInCRCRLF
}

// hasPrompt reports whether the row contains the end of a typical shell prompt. It is the fallback for
// [Text.prompted]: BusyBox does not query the cursor's position if input is pending, or if it was built
// without that feature.
func (r *row) hasPrompt() bool {
	for x := 1; x < len(r.cells); x++ {
		c := r.cells[x-1]
		continuationPrompt := c == '>' && x == 1
		if r.cells[x] == blank && (c == '#' || c == '$' || continuationPrompt) {
			return true
		}
	}
	return false
}

// prompted is called when a program asks for the cursor's position, as BusyBox does after its prompt.
func (t *Text) prompted() {
	if t.y > 0 && t.rows[t.y-1].typed { // the last command has ended at the margin
		t.rows[t.y-1].wrapAt = 0
	}
	t.rows[t.y].typed = true
}

// backspace moves the cursor back by a character. dash has no line editor, and the terminal's driver
// erases with backspaces, also across the margin. A real screen then keeps characters that the shell
// never gets, so the cursor follows the line instead.
func (t *Text) backspace() {
	r := t.rows[t.y]
	atWrap := t.x == 0 && t.y > 0 && t.rows[t.y-1].wrapAt > 0
	switch {
	case t.fullScreen || t.literal:
		t.moveTo(min(t.x, t.width-1)-1, t.y)
	case atWrap && !slices.ContainsFunc(r.cells, func(c cell) bool { return c != blank }):
		above := t.rows[t.y-1]
		r.reset()
		t.moveTo(above.wrapAt-1, t.y-1)
		above.wrapAt = 0
	default:
		t.moveTo(t.x-1, t.y)
	}
}
