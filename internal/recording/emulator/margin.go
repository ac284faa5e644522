package emulator

import (
	"fmt"
	"unicode/utf8"
)

// Margin fits the output for one terminal to a wider one. Programs rely on the right margin to wrap
// their text and to stop the cursor, so Margin follows the cursor and adds those moves itself.
type Margin struct {
	Width int // of the terminal that shows the output

	screen Text // the terminal that the output was written for
	parser parser
	out    []byte
}

// Resize sets the size of the terminal that the output was written for. Until the first call, Pass adds nothing.
func (m *Margin) Resize(width, height int) {
	m.screen.literal = true
	m.screen.Resize(width, height)
}

// Pass takes the next result of a [Filter]. Its own result is valid until the next call.
func (m *Margin) Pass(filtered []byte) []byte {
	if !m.screen.sized {
		return filtered
	}
	m.out = m.out[:0]
	m.parser.parse(string(filtered), m)
	return m.out
}

func (m *Margin) wider() bool { return m.Width > m.screen.width }

func (m *Margin) ascii(run string) {
	for _, r := range run {
		m.character(r)
	}
}

func (m *Margin) character(r rune) {
	s := &m.screen
	before := m.screen.x
	if n := Columns(r); r >= ' ' && m.wider() && s.x+n > s.width {
		if s.noWrap {
			m.moveTo(s.width - n)
		} else {
			m.out = append(m.out, "\r\n"...)
		}
	}
	m.out = utf8.AppendRune(m.out, r)
	s.character(r)
	switch {
	case r == '\b' || r == '\t':
		m.stopCursor(before)
	case r >= ' ' && s.insert:
		m.eraseBeyond()
	}
}

func (m *Margin) escape(intermediates []byte, final byte) {
	before := m.screen.x
	m.out = append(append(append(m.out, esc), intermediates...), final)
	m.screen.escape(intermediates, final)
	m.stopCursor(before)
}

func (m *Margin) control(body []byte, final byte) {
	s := &m.screen
	before := m.screen.x
	m.out = append(append(append(m.out, esc, '['), body...), final)
	s.control(body, final)
	switch final {
	case 'm':
	case '@':
		m.eraseBeyond()
	case 'h', 'l': // the real terminal keeps its column when it switches screens
		s.x = before
	default:
		m.stopCursor(before)
	}
}

// stopCursor corrects a move that began or ended at the margin.
func (m *Margin) stopCursor(before int) {
	if s := &m.screen; m.wider() && (before == s.width || s.x >= s.width-1) {
		m.moveTo(s.x)
	}
}

// eraseBeyond erases what an insertion has pushed over the margin.
func (m *Margin) eraseBeyond() {
	if m.wider() {
		m.moveTo(m.screen.width)
		m.out = append(m.out, "\x1b[K"...)
		m.moveTo(m.screen.x)
	}
}

func (m *Margin) moveTo(x int) { m.out = fmt.Appendf(m.out, "\x1b[%dG", x+1) }
