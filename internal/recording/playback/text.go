package playback

import (
	"bufio"
	"bytes"
	"cmp"
	"io"
	"time"
	"unicode/utf8"

	"github.com/kuberelay/kuberelay/internal/recording/emulator"
)

// The line prefixes in a text export. Output gets its prefix only if it starts with one of these itself.
const (
	inputMark  = "[input]"
	outputMark = "[output]"
)

// maxTyped is where a line of input is broken, in bytes.
const maxTyped = 64 << 10

// ExportText writes a recording as lines without control characters: see [emulator.Text]. Input is
// not edited: its lines are marked, and have control characters in caret notation, such as ^C.
func ExportText(out io.Writer, c *Cast) error { return exportText(out, c, false) }

// ExportTimedText is [ExportText] with the local time before each line.
func ExportTimedText(out io.Writer, c *Cast) error { return exportText(out, c, true) }

func exportText(out io.Writer, c *Cast, timed bool) error {
	w := bufio.NewWriterSize(out, 64<<10)
	var text []byte
	err := c.textLines(func(in string, line emulator.Line) error {
		text = text[:0]
		if timed {
			text = append(c.started.Add(line.At).Local().AppendFormat(text, time.RFC3339), ' ')
		}
		switch {
		case in == InInput:
			text = append(text, inputMark+" "...)
		case bytes.HasPrefix(line.Text, []byte(inputMark)), bytes.HasPrefix(line.Text, []byte(outputMark)):
			text = append(text, outputMark+" "...)
		}
		text = append(append(text, line.Text...), '\n')
		_, err := w.Write(text)
		return err
	})
	return cmp.Or(w.Flush(), err)
}

// textLines passes each line of the screen and of the input to use, with InOutput or InInput, until use fails.
func (c *Cast) textLines(use func(in string, line emulator.Line) error) (failed error) {
	pass := func(in string) func(emulator.Line) {
		return func(line emulator.Line) {
			if failed == nil {
				failed = use(in, line)
			}
		}
	}
	screen := emulator.Text{Line: pass(InOutput)}
	input := inputLines{line: pass(InInput)}
	if c.hasTerminal() {
		screen.Resize(c.size.width, c.size.height)
	}
	for e := range c.events {
		switch s, resized := e.size(); {
		case e.code == codeOutput:
			screen.Now = e.at()
			screen.Add(e.data)
		case e.code == codeInput:
			input.add(e.data, e.at())
		case resized && c.hasTerminal():
			screen.Resize(s.width, s.height)
		}
		c.noteBinary(e)
		if failed != nil {
			return failed
		}
	}
	screen.Flush()
	if len(input.keys) > 0 {
		input.end(false)
	}
	return cmp.Or(failed, c.err)
}

// inputLines collects input into lines.
type inputLines struct {
	line func(emulator.Line)
	keys []byte
	last rune
	at   time.Duration
}

func (t *inputLines) add(text string, at time.Duration) {
	t.at = at
	for _, r := range text {
		switch {
		case r == '\n' && t.last == '\r':
			// The CR of this CRLF has already ended the line.
		case r == '\n' || r == '\r':
			t.end(false)
		case r < ' ' || r == 0x7f:
			t.keys = append(t.keys, '^', byte(r^0x40))
		default:
			t.keys = utf8.AppendRune(t.keys, emulator.Visible(r))
		}
		t.last = r
		if len(t.keys) >= maxTyped {
			t.end(true)
		}
	}
}

func (t *inputLines) end(broken bool) {
	t.line(emulator.Line{Text: t.keys, At: t.at, Broken: broken})
	t.keys = t.keys[:0]
}
