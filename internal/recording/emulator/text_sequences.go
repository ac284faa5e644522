package emulator

import (
	"bytes"
	"slices"
)

// This file has the effects of characters and sequences on the screen of a [Text].
//
// Source: ECMA-48, section 8.3; XTerm Control Sequences.

func (t *Text) ascii(run string) {
	t.last = rune(run[len(run)-1])
	for run != "" {
		t.wrap(1)
		cells := t.place(min(len(run), t.width-t.x))
		for i := range cells {
			cells[i] = cell(run[i])
		}
		run = run[len(cells):]
	}
}

func (t *Text) character(r rune) {
	switch {
	case r == '\n' || r == '\v' || r == '\f':
		t.joinAtMargin()
		t.textEnd = 0
		// Only a full-screen program has its terminal in raw mode, where no carriage return is added.
		t.x = min(t.x, t.width-1)
		if !t.mayBeRaw || !t.sized {
			t.x = 0
		}
		t.lineFeed()
	case r == '\r':
		t.x = 0
		t.returns++
	case r == '\b':
		t.backspace()
	case r == '\t' && !t.sized:
		t.ascii("        "[t.x%8:])
	case r == '\t':
		t.x = max(t.x, min(t.x/8*8+8, t.width-1))
	case r >= ' ':
		t.put(r)
	}
}

func (t *Text) put(r rune) {
	n := Columns(r)
	if n == 0 && t.x > 0 && t.x <= len(t.rows[t.y].cells) {
		t.combine(Visible(r))
		return
	}
	n = max(n, 1)
	t.wrap(n)
	cells := t.place(n)
	cells[n-1] = rightHalf
	cells[0] = cell(Visible(r))
	t.last = r
}

// combine adds a mark to the character before the cursor, unless that has two marks already.
func (t *Text) combine(mark rune) {
	cells := t.edit(t.x).cells
	x := t.x - 1
	if x > 0 && cells[x] == rightHalf {
		x--
	}
	for _, shift := range [...]int{runeBits, 2 * runeBits} {
		if cells[x] != rightHalf && cells[x]>>shift == 0 {
			cells[x] |= cell(mark) << shift
			return
		}
	}
}

// wrap makes room for a character of n columns.
func (t *Text) wrap(n int) {
	if t.x+n <= t.width {
		return
	}
	if t.noWrap {
		t.x = t.width - n
		return
	}
	r := t.rows[t.y]
	if len(r.cells) == t.width {
		r.cells = r.cells[:t.x]
	}
	typed := r.typed
	r.wrapAt = t.x
	t.x = 0
	t.down()
	t.rows[t.y].typed = typed
}

// place returns the n cells at the cursor, for the caller to fill, and moves the cursor past them.
func (t *Text) place(n int) []cell {
	if t.insert {
		t.insertBlanks(n)
	}
	r := t.edit(t.x)
	start := t.x
	end := t.x + n
	r.pad(start)
	// A wide character does not survive the loss of one half.
	if start > 0 && start < len(r.cells) && r.cells[start] == rightHalf && Columns(r.cells[start-1].base()) == 2 {
		r.cells[start-1] = blank
	}
	if end >= len(r.cells) {
		r.cells = slices.Grow(r.cells, end-len(r.cells))[:end]
	} else if r.cells[end] == rightHalf {
		r.cells[end] = blank
	}
	t.x = end
	t.textEnd = end
	t.returns = 0
	return r.cells[start:end]
}

func (t *Text) insertBlanks(n int) {
	if t.x >= min(len(t.rows[t.y].cells), t.width) {
		return
	}
	r := t.edit(t.x)
	n = min(n, t.width-t.x)
	before := len(r.cells)
	r.pad(before + n)
	copy(r.cells[t.x+n:], r.cells[t.x:before])
	t.erase(t.x, t.x+n)
	// A line editor that pushes text over the margin writes that text in the next row, without wrapping.
	if len(r.cells) > t.width {
		r.cells = r.cells[:t.width]
		r.wrapAt = t.width
	}
}

// erase blanks the columns [from, to) of the cursor's row.
func (t *Text) erase(from, to int) {
	r := t.rows[t.y]
	if from < len(r.cells) {
		t.reportBeforeOverwrite(t.y) // while the line is still whole
	}
	if to >= t.width && from < t.width {
		r.wrapAt = 0
	}
	if from >= len(r.cells) {
		return
	}
	if to >= t.width {
		t.edit(from).cells = r.cells[:from]
		return
	}
	t.edit(from)
	for x := from; x < min(to, len(r.cells)); x++ {
		r.cells[x] = blank
	}
}

func (t *Text) moveTo(x, y int) {
	t.x = min(max(x, 0), t.width-1)
	t.y = min(max(y, 0), len(t.rows)-1)
}

// jumpTo is a move to an absolute row.
func (t *Text) jumpTo(x, y int) {
	t.jumps++
	t.mayBeRaw = true
	t.fullScreen = true
	t.moveTo(x, y)
	if t.atHome() && !t.rows[0].used {
		t.shellMayFollow()
	}
}

func (t *Text) atHome() bool { return t.x == 0 && t.y == 0 }

// newScreen reports all lines, and begins with an empty screen.
func (t *Text) newScreen(alternate bool) {
	t.Flush()
	t.clearRows(0, len(t.rows))
	t.x = 0
	t.y = 0
	t.top = 0
	t.bottom = len(t.rows)
	t.alternate = alternate
	t.mayBeRaw = false
	t.fullScreen = false
}

func (t *Text) escape(intermediates []byte, final byte) {
	if len(intermediates) > 0 {
		return
	}
	switch final {
	case '7':
		t.savedX = t.x
		t.savedY = t.y
	case '8':
		t.moveTo(t.savedX, t.savedY)
	case 'D':
		t.moveTo(t.x, t.y)
		t.lineFeed()
	case 'E':
		t.x = 0
		t.lineFeed()
	case 'M':
		if t.y == t.top {
			t.scroll(t.top, -1)
		} else {
			t.moveTo(t.x, t.y-1)
		}
	case 'c':
		t.insert = false
		t.noWrap = false
		t.newScreen(false)
	}
}

func (t *Text) control(body []byte, final byte) {
	t.textEnd = 0
	if final == 'm' {
		return
	}
	if final == 'n' && string(body) == "6" {
		t.prompted()
	}
	body, private := bytes.CutPrefix(body, []byte("?"))
	parameters, plain := numbers(make([]int, 0, 8), body)
	if !plain {
		return
	}
	switch {
	case final == 'h' || final == 'l':
		for _, n := range parameters {
			t.mode(private, n, final == 'h')
		}
	case !private:
		parameters = append(parameters, 0, 0)
		t.move(final, parameters[0], parameters[1])
		t.change(final, parameters[0])
	}
}

func (t *Text) mode(private bool, n int, set bool) {
	switch {
	case !private && n == 4:
		t.insert = set
	case !private:
		// The remaining cases are private modes.
	case n == 7:
		t.noWrap = !set
	case n == 47 || n == 1047 || n == 1049: // the alternate screen
		t.newScreen(set)
	case n == 2004 && !set: // a shell turns bracketed paste off before it runs a command
		if t.y > 0 && len(t.rows[t.y].cells) == 0 { // the command has become shorter, and ends at the margin
			t.rows[t.y-1].wrapAt = 0
		}
		t.Flush()
	}
}

// move executes the control sequences that move the cursor, and ignores all others.
func (t *Text) move(final byte, first, second int) {
	n := max(first, 1)
	x := min(t.x, t.width-1)
	switch final {
	case 'A':
		t.moveTo(x, t.y-n)
	case 'B', 'e':
		t.moveTo(x, t.y+n)
	case 'C', 'a':
		t.moveTo(x+n, t.y)
	case 'D':
		t.moveTo(x-n, t.y)
	case 'E':
		t.moveTo(0, t.y+n)
	case 'F':
		t.moveTo(0, t.y-n)
	case 'G', '`':
		t.moveTo(n-1, t.y)
	case 'I':
		t.moveTo((x/8+n)*8, t.y)
	case 'Z':
		t.moveTo(((x+7)/8-n)*8, t.y)
	case 'H', 'f':
		t.jumpTo(second-1, n-1)
	case 'd':
		t.jumpTo(x, n-1)
	case 's':
		t.escape(nil, '7')
	case 'u':
		t.escape(nil, '8')
	case 'r':
		if second == 0 || second > len(t.rows) {
			second = len(t.rows)
		}
		if n < second {
			t.top = n - 1
			t.bottom = second
			t.jumpTo(0, 0)
		}
	}
}

// change executes the control sequences that change the screen's content, and ignores all others.
func (t *Text) change(final byte, first int) {
	switch n := max(first, 1); final {
	case 'J':
		t.eraseScreen(first)
	case 'K':
		t.eraseRow(first)
	case 'X':
		t.erase(t.x, t.x+n)
	case '@':
		t.insertBlanks(n)
	case 'P':
		if t.x < len(t.rows[t.y].cells) {
			r := t.edit(t.x)
			r.cells = slices.Delete(r.cells, t.x, min(t.x+n, len(r.cells)))
		}
	case 'L':
		t.scroll(t.y, -n)
	case 'M':
		t.scroll(t.y, n)
	case 'S':
		t.scroll(t.top, n)
	case 'T':
		t.scroll(t.top, -n)
	case 'b':
		for i := 0; i < min(n, t.width) && t.last != 0; i++ {
			t.put(t.last)
		}
	}
}

// eraseRow erases from the cursor on (0), up to the cursor (1), or the whole row (2).
func (t *Text) eraseRow(part int) {
	switch part {
	case 0:
		t.erase(t.x, t.width)
	case 1:
		t.erase(0, t.x+1)
	case 2:
		t.erase(0, t.width)
	}
}

// eraseScreen is eraseRow for the whole screen.
func (t *Text) eraseScreen(part int) {
	// BusyBox clears the screen in this way. Without the jump, a line editor is drawing the first row again.
	if part == 0 && t.atHome() && t.rows[0].jumps != t.jumps {
		part = 2
	}
	switch part {
	case 0:
		t.reportBeforeOverwrite(t.y)
		t.clearRows(t.y+1, len(t.rows))
		// zsh wraps an unfinished line of output, and then begins its prompt with this sequence.
		if t.x == 0 && t.y > 0 && !t.rows[t.y-1].typed {
			t.rows[t.y-1].wrapAt = 0
		}
		t.eraseRow(0)
	case 1:
		t.Flush()
		t.clearRows(0, t.y)
		t.eraseRow(1)
	case 2:
		t.Flush()
		t.clearRows(0, len(t.rows))
		if t.atHome() {
			t.shellMayFollow()
		}
	}
}
