package emulator

import (
	"bytes"
	"hash/maphash"
	"slices"
	"time"
)

const (
	// maxWidth and maxHeight bound the screen, whose size a client chooses, to 2 MiB of cells.
	maxWidth, maxHeight = 1024, 256
	// maxLine is the approximate length in bytes at which a line is split.
	maxLine = 1 << 16
	// creditPerByte and maxCredit bound how much text is reported for each byte of output. Without a bound, a
	// few bytes could cause a screen-sized line to be reported again and again.
	creditPerByte, maxCredit = 16, 4 << 20
)

// Line is a line of text, which may have taken several rows of the screen.
type Line struct {
	Text []byte        // without control characters; valid only during the call
	At   time.Duration // the value of [Text.Now] when the line last changed
	// Broken means that the line is too long, and that the next Line continues it.
	Broken bool
}

// Text emulates a terminal's screen, and reports the lines that the screen has shown.
//
// A line is reported when it is finished: when the output continues below it, a shell accepts it as
// a command, it leaves the screen, or a full-screen program overwrites it. So the intermediate states
// of a line editor or a progress bar are left out. A line that changes later is reported again.
//
// Until [Text.Resize] is called, Text assumes that the program has no terminal.
type Text struct {
	Line func(Line)    // receives each line; may be nil
	Now  time.Duration // the time of the output that is added next

	parser        parser
	rows          []*row
	width         int
	x, y          int // the cursor; x equals width while a wrap is pending
	savedX        int
	savedY        int
	top, bottom   int  // the scrolling region; bottom is exclusive
	last          rune // the last graphic character, which REP repeats
	sized         bool // Resize was called
	insert        bool // IRM is set
	noWrap        bool // DECAWM is reset
	alternate     bool // the alternate screen is shown
	mayBeRaw      bool // the cursor was moved to an absolute row of this screen
	jumps         int  // counts such moves
	unchangedRows int  // at least so many rows at the top have nothing to report

	// See text_editors.go.
	fullScreen bool // the output is that of a full-screen program, and not of a line editor
	textEnd    int  // the column after the last character, if only carriage returns have followed
	returns    int  // counts those carriage returns
	dosLines   bool // the last line has ended with CR CR LF
	literal    bool // the cursor moves exactly as on a real screen

	head   []byte // the part of the first row's line that has scrolled off the screen
	buffer []byte
	credit int // see creditPerByte
}

var lineSeed = maphash.MakeSeed()

// Add takes the next piece of output.
func (t *Text) Add(text string) {
	t.start()
	t.credit = min(max(t.credit, -maxCredit)+creditPerByte*len(text), maxCredit)
	t.parser.parse(text, t)
}

func (t *Text) start() {
	if t.rows == nil {
		t.resize(maxWidth, 24)
	}
}

// Resize changes the size of the screen. As in xterm, rows are not rewrapped: bash and zsh rely on that when
// they draw their line again.
func (t *Text) Resize(width, height int) {
	t.sized = true
	t.resize(min(max(width, 2), maxWidth), min(max(height, 2), maxHeight))
}

func (t *Text) resize(width, height int) {
	if t.rows == nil {
		t.credit = maxCredit
	}
	t.top = 0
	t.bottom = len(t.rows)
	for ; t.y >= height; t.y-- {
		t.scrollOff()
	}
	for y := height; y < len(t.rows); y++ {
		t.reportLine(y)
	}
	for len(t.rows) < height {
		t.rows = append(t.rows, new(row))
	}
	t.rows = t.rows[:height]
	t.bottom = height
	t.width = width
	t.x = min(t.x, width)
}

// Flush reports the lines that are still unreported.
func (t *Text) Flush() { t.reportAbove(len(t.rows)) }

// reportAbove reports the changed lines that begin above a row.
func (t *Text) reportAbove(end int) {
	for y := t.unchangedRows; y < end; y++ {
		if t.rows[y].changed {
			t.reportLine(y)
		}
	}
	t.unchangedRows = max(t.unchangedRows, end)
}

// reportLine reports the line that a row belongs to, if the line has changed.
func (t *Text) reportLine(y int) {
	first := y
	last := y
	for t.credit > 0 && first > 0 && t.rows[first-1].wrapAt > 0 {
		first--
	}
	for t.credit > 0 && last+1 < len(t.rows) && t.rows[last].wrapAt > 0 {
		last++
	}
	rows := t.rows[first : last+1]
	if !slices.ContainsFunc(rows, func(r *row) bool { return r.changed }) {
		return
	}
	line := Line{Text: t.buffer[:0]}
	if first == 0 {
		line.Text = append(line.Text, t.head...)
		if t.credit <= 0 {
			t.head = t.head[:0]
		}
	}
	for i, r := range rows {
		var next *row
		if i+1 < len(rows) {
			next = rows[i+1]
		}
		line.Text = r.appendText(line.Text, next)
		line.At = max(line.At, r.at)
		r.changed = false
	}
	t.buffer = line.Text
	t.credit -= len(line.Text)
	line.Text = bytes.TrimRight(line.Text, " ")
	if hash := maphash.Bytes(lineSeed, line.Text); len(line.Text) > 0 && hash != rows[0].reported {
		rows[0].reported = hash
		t.report(line)
	}
}

func (t *Text) report(line Line) {
	if t.Line != nil {
		t.Line(line)
	}
}

// reportBeforeOverwrite reports a row's line if a full-screen program is about to overwrite it.
func (t *Text) reportBeforeOverwrite(y int) {
	if r := t.rows[y]; r.changed && r.jumps != t.jumps {
		t.reportLine(y)
	}
}

// edit marks the cursor's row as changed, and returns it. from is the first column that the caller changes.
func (t *Text) edit(from int) *row {
	r := t.rows[t.y]
	if from < len(r.cells) {
		t.reportBeforeOverwrite(t.y)
	}
	r.used = true
	r.changed = true
	r.at = t.Now
	r.jumps = t.jumps
	t.unchangedRows = min(t.unchangedRows, t.y)
	return r
}

// lineFeed moves the cursor down. It reports the lines above as finished, unless the cursor stays within rows
// that a line editor has used.
func (t *Text) lineFeed() {
	from := t.rows[t.y]
	empty := !from.used
	ends := from.wrapAt == 0
	typed := from.typed
	t.down()
	if !ends && typed {
		t.rows[t.y].typed = true
	}
	if ends && !t.rows[t.y].used {
		t.shellMayFollow()
		t.reportAbove(t.y)
		if empty {
			t.report(Line{At: t.Now})
		}
	}
}

func (t *Text) down() {
	switch {
	case t.y != t.bottom-1:
		t.y = min(t.y+1, len(t.rows)-1)
	case t.top == 0:
		t.scrollOff()
	default:
		t.scroll(t.top, 1)
	}
}

// scrollOff scrolls the first row off the screen. If its line continues, head keeps the row's text.
func (t *Text) scrollOff() {
	gone := t.rows[0]
	next := t.rows[1]
	if gone.wrapAt == 0 {
		t.reportLine(0)
		t.head = t.head[:0]
	} else {
		t.head = gone.appendText(t.head, next)
		next.at = max(next.at, gone.at)
		next.reported = gone.reported
		if gone.changed {
			next.changed = true
			t.unchangedRows = 0
		}
		if len(t.head) >= maxLine {
			t.report(Line{Text: t.head, At: next.at, Broken: true})
			t.head = t.head[:0]
		}
	}
	gone.reset()
	copy(t.rows, t.rows[1:t.bottom])
	t.rows[t.bottom-1] = gone
	t.unchangedRows = max(t.unchangedRows-1, 0)
}

// scroll moves the rows from top to the end of the scrolling region up by n rows, or down if n is negative.
func (t *Text) scroll(top, n int) {
	if top < t.top || top >= t.bottom {
		return
	}
	t.Flush()
	if top == 0 {
		t.head = t.head[:0]
	}
	region := t.rows[top:t.bottom]
	split := min(n, len(region))
	gone := region[:max(split, 0)]
	if n < 0 {
		split = max(len(region)+n, 0)
		gone = region[split:]
	}
	for _, r := range gone {
		r.reset()
	}
	slices.Reverse(region[:split])
	slices.Reverse(region[split:])
	slices.Reverse(region)
}

// clearRows empties the rows in [first, end).
func (t *Text) clearRows(first, end int) {
	for y := first; y < end; y++ {
		t.reportBeforeOverwrite(y)
		t.rows[y].reset()
	}
	if first == 0 && end > 0 {
		t.head = t.head[:0]
	}
}
