package sessions

import (
	"bufio"
	"bytes"
	"cmp"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"
	"unicode"

	"github.com/kuberelay/kuberelay/internal/text/terminal"
)

// maxHeld bounds the events that wait for the header while the terminal's size is not known.
const maxHeld = 1 << 20

// ExportAsciicast writes a recording with all its events, in JSON that is safe to print. The header
// gets the terminal's first size if that came before any output.
func ExportAsciicast(out io.Writer, c *Cast) error {
	w := bufio.NewWriterSize(out, 64<<10)
	var held []byte
	begun := false
	for e := range c.events {
		held = appendJSON(held, c.line)
		s, resized := e.size()
		if !begun && (resized || e.code == codeOutput || len(held) > maxHeld) {
			if resized {
				c.size = s
			}
			held, begun = append(c.headerLine(), held...), true
		}
		if begun {
			if _, err := w.Write(held); err != nil {
				return err
			}
			held = held[:0]
		}
	}
	if !begun {
		_, _ = w.Write(append(c.headerLine(), held...)) // Flush has the error
	}
	return cmp.Or(w.Flush(), c.err)
}

// headerLine has the version first, where programs look for it.
func (c *Cast) headerLine() []byte {
	line := fmt.Appendf(nil, `{"version":2,"width":%d,"height":%d`, c.size.width, c.size.height)
	for _, key := range slices.Sorted(maps.Keys(c.header)) {
		if key != "version" && key != "width" && key != "height" {
			name, _ := json.Marshal(key) // a string
			line = fmt.Appendf(line, ",%s:%s", name, c.header[key])
		}
	}
	return appendJSON(nil, append(line, '}'))
}

// appendJSON appends a valid document as a line.
func appendJSON(to, document []byte) []byte {
	if bytes.ContainsAny(document, "\r\t") { // between its values
		var compact bytes.Buffer
		_ = json.Compact(&compact, document) // it is valid
		document = compact.Bytes()
	}
	return append(terminal.EscapeJSON(to, document), '\n')
}

// The marks of lines in text. Output is marked only where it could be taken for a marked line.
const (
	inputMark  = "[input]"
	outputMark = "[output]"
)

// maxTyped is where a line of input is broken, in bytes.
const maxTyped = 64 << 10

// ExportText writes a recording as lines without control characters: see [terminal.Text]. Input is
// not edited: its lines are marked, and have control characters in caret notation, such as ^C.
func ExportText(out io.Writer, c *Cast) error {
	w := bufio.NewWriterSize(out, 64<<10)
	var failed error
	output := terminal.Text{Line: func(line string) {
		if strings.HasPrefix(line, inputMark) || strings.HasPrefix(line, outputMark) {
			line = outputMark + " " + line
		}
		_, failed = fmt.Fprintln(w, line)
	}}
	input := typing{line: func(line string) { _, failed = fmt.Fprintln(w, inputMark, line) }}
	for e := range c.events {
		switch e.code {
		case codeOutput:
			output.Add(e.data)
		case codeInput:
			input.add(e.data)
		}
		if c.noteBinary(e); failed != nil {
			return failed
		}
	}
	output.Flush()
	if input.keys.Len() > 0 {
		input.end()
	}
	return cmp.Or(w.Flush(), c.err)
}

// typing collects input into lines.
type typing struct {
	line func(string)
	keys strings.Builder
	last rune
}

func (t *typing) add(text string) {
	for _, r := range text {
		switch {
		case r == '\n' && t.last == '\r':
		case r == '\n' || r == '\r':
			t.end()
		case r < ' ' || r == 0x7f:
			t.keys.WriteString("^" + string(r^0x40))
		case unicode.IsGraphic(r):
			t.keys.WriteRune(r)
		default:
			t.keys.WriteRune(unicode.ReplacementChar)
		}
		if t.last = r; t.keys.Len() >= maxTyped {
			t.end()
		}
	}
}

func (t *typing) end() {
	t.line(t.keys.String())
	t.keys.Reset()
}

// ExportBinary writes what was kept of a binary stream, unfiltered. stream is stdin, stdout or
// stderr; "" is the first that is binary.
func ExportBinary(out io.Writer, c *Cast, stream string) error {
	written := 0
	for e := range c.events {
		if e.code != codeBinary {
			continue
		}
		name, encoded, _ := strings.Cut(e.data, ":")
		if stream = cmp.Or(stream, name); name != stream {
			c.noteBinary(e)
			continue
		}
		data, err := base64.StdEncoding.DecodeString(encoded)
		if err != nil {
			return fmt.Errorf("line %d of the recording is damaged: %w", c.number, err)
		}
		if _, err := out.Write(data); err != nil {
			return err
		}
		written += len(data)
	}
	switch {
	case c.err != nil:
		return c.err
	case written == 0 && !c.input && (stream == "stdin" || stream == "" && slices.Contains(c.notes, "stdin is binary")):
		return errors.New("the input, such as an upload of kubectl cp, was not kept: recording.input was false when the shell began")
	case written == 0 && stream == "":
		return errors.New("the recording has no binary stream: use --format=text")
	case written == 0:
		return fmt.Errorf("the recording has no binary data of %.10q", stream)
	}
	c.note("wrote %d bytes of %.10s; of a binary stream, only the first 64 KiB are kept", written, stream)
	return nil
}
