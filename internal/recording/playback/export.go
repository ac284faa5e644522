package playback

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

	"github.com/kuberelay/kuberelay/internal/text/terminal"
)

// maxHeld bounds the bytes of events that are buffered until the terminal's size is known for the header.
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
			held = append(c.headerLine(), held...)
			begun = true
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
	if bytes.ContainsAny(document, "\r\t") { // whitespace between JSON values
		var compact bytes.Buffer
		_ = json.Compact(&compact, document) // it is valid
		document = compact.Bytes()
	}
	return append(terminal.EscapeJSON(to, document), '\n')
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
	impliesStdin := stream == "" && slices.Contains(c.notes, "stdin is binary")
	wantsStdin := stream == "stdin" || impliesStdin
	switch {
	case c.err != nil:
		return c.err
	case written == 0 && !c.input && wantsStdin:
		return errors.New("the input, such as an upload of kubectl cp, was not kept: recording.input was false when the session began")
	case written == 0 && stream == "":
		return errors.New("the recording has no binary stream: use --format=text")
	case written == 0:
		return fmt.Errorf("the recording has no binary data of %.10q", stream)
	}
	c.note("wrote %d bytes of %.10s; of a binary stream, only the first 64 KiB are kept", written, stream)
	return nil
}
