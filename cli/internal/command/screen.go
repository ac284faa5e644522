package command

import (
	"fmt"
	"io"
	"os"
	"strings"

	"golang.org/x/term"
)

// Control sequences of ECMA-48 and xterm.
const (
	enterScreen = "\x1b[?1049h\x1b[?25l" // alternate screen, hidden cursor
	leaveScreen = "\x1b[?25h\x1b[?1049l" // restores the previous content
	home        = "\x1b[H"
	clearLine   = "\x1b[K" // from the cursor on
	clearBelow  = "\x1b[J"
)

// Screen is a terminal that shows successive texts in the same place. Lines are
// overwritten instead of cleared first, to avoid flicker.
type Screen struct {
	Out  io.Writer
	Size func() (width, height int)
}

// TerminalScreen returns the screen of a terminal; nil if f is not one.
func TerminalScreen(f *os.File) *Screen {
	if !term.IsTerminal(int(f.Fd())) {
		return nil
	}
	return &Screen{f, func() (int, int) {
		width, height, err := term.GetSize(int(f.Fd()))
		if err != nil || width <= 0 || height <= 0 {
			return 80, 24
		}
		return width, height
	}}
}

// Open switches the terminal to its alternate screen.
func (s *Screen) Open() { fmt.Fprint(s.Out, enterScreen) }

// Close restores the terminal's previous content.
func (s *Screen) Close() { fmt.Fprint(s.Out, leaveScreen) }

// Show shows as much of a text as fits, and says how much does not.
func (s *Screen) Show(text string) error {
	width, height := s.Size()
	lines := strings.Split(strings.TrimSuffix(text, "\n"), "\n")
	if rest := len(lines) - height + 1; rest > 1 {
		lines = append(lines[:max(height-1, 0)], fmt.Sprintf("(%d more lines: the window is too small)", rest))
	}
	var b strings.Builder
	b.WriteString(home)
	for i, line := range lines {
		if i > 0 {
			b.WriteString("\r\n")
		}
		b.WriteString(Cut(line, width-1) + clearLine) // in the last column, clearLine would erase the last character
	}
	b.WriteString(clearBelow)
	_, err := io.WriteString(s.Out, b.String())
	return err
}

// Cut truncates a line to a width, with an ellipsis.
func Cut(line string, width int) string {
	runes := []rune(line)
	if len(runes) <= width || width < 1 {
		return line
	}
	return string(runes[:width-1]) + "…"
}
