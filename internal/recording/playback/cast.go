package playback

import (
	"bufio"
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/kuberelay/kuberelay/internal/recording"
	"github.com/kuberelay/kuberelay/internal/text/terminal"
)

const (
	// maxLine bounds a line of a recording. The longest is a header with a long command.
	maxLine = 32 << 20
	// maxNotes bounds the notes about one recording.
	maxNotes = 20
)

// The codes of events. All but codeBinary are those of asciicast v2.
const (
	codeOutput = "o"
	codeInput  = "i"
	codeResize = "r"
	codeMarker = "m"
	codeBinary = "b"
)

// incompleteNote is the note about a truncated last line.
const incompleteNote = "the last line is incomplete: the session is still running, or its host has crashed"

// Cast reads a recording in the format asciicast v2, one event at a time.
type Cast struct {
	lines  *bufio.Reader
	line   []byte // the current line, without its line feed
	number int    // the current line's number
	header map[string]json.RawMessage
	size   size // in the header
	tty    bool
	own    bool // kuberelay has written the recording
	binary bool // an event of a binary stream was read

	command string
	started time.Time
	scratch []byte // see parseOwnEvent

	input bool   // input was recorded
	name  string // the ID or the file, for hints
	notes []string
	err   error // the error that stopped reading before the recording's end
}

type size struct{ width, height int }

// Read reads the header of a recording that is not encrypted.
func Read(r io.Reader) (*Cast, error) {
	c := &Cast{lines: bufio.NewReaderSize(r, 64<<10)}
	if _, err := c.readLine(); err != nil {
		return nil, err
	}
	var header struct {
		Version, Width, Height int
		Command                string
		Timestamp              float64
		Kuberelay              struct {
			Version    int
			Started    time.Time
			TTY, Input bool
		}
	}
	switch {
	case len(c.line) == 0:
		return nil, errors.New("the recording is empty")
	case json.Unmarshal(c.line, &c.header) != nil || json.Unmarshal(c.line, &header) != nil || header.Version != 2:
		return nil, errors.New("this is not a recording: its first line is not a header of asciicast v2")
	case header.Kuberelay.Version > recording.FormatVersion:
		return nil, fmt.Errorf("the recording has version %d of the format: use the release of kuberelay that wrote it, or a later one",
			header.Kuberelay.Version)
	}
	c.size = size{header.Width, header.Height}
	c.tty = header.Kuberelay.TTY
	c.input = header.Kuberelay.Input
	c.own = header.Kuberelay.Version > 0
	c.command = header.Command
	c.started = header.Kuberelay.Started
	if c.started.IsZero() {
		c.started = time.Unix(int64(header.Timestamp), 0)
	}
	return c, nil
}

// hasTerminal reports whether the output was written to a terminal of a known size. Other programs record only terminals.
func (c *Cast) hasTerminal() bool { return (c.tty || !c.own) && c.size.width > 0 && c.size.height > 0 }

// note adds a note. Beyond maxNotes it overwrites the last one, because the final note says how the session ended.
func (c *Cast) note(format string, args ...any) {
	if text := fmt.Sprintf(format, args...); !slices.Contains(c.notes, text) {
		c.notes = append(c.notes[:min(len(c.notes), maxNotes-1)], text)
	}
}

// readLine reads the next line. last means that the recording ends without a line feed after it.
func (c *Cast) readLine() (last bool, err error) {
	c.line = c.line[:0]
	c.number++
	for {
		part, err := c.lines.ReadSlice('\n')
		c.line = append(c.line, part...)
		switch {
		case len(c.line) > maxLine:
			return false, fmt.Errorf("line %d of the recording is longer than %d MiB: the file is damaged", c.number, maxLine>>20)
		case err == nil || err == io.EOF:
			c.line = bytes.TrimSpace(c.line)
			return err == io.EOF, nil
		case err != bufio.ErrBufferFull:
			return false, err
		}
	}
}

// events yields the events, with each event's JSON in c.line. Afterwards, c.err is set if reading failed.
func (c *Cast) events(yield func(event) bool) {
	for last := false; !last; {
		if last, c.err = c.readLine(); errors.Is(c.err, recording.ErrTorn) {
			c.err = nil
			c.note(incompleteNote)
			return
		} else if c.err != nil {
			return
		}
		if len(c.line) == 0 {
			continue
		}
		e, ok := parseOwnEvent(c.line, &c.scratch)
		if !ok {
			e, ok = parseEvent(c.line)
		}
		switch {
		case ok:
			if e.code == codeMarker {
				c.note("%.500s", e.data)
			}
			if !yield(e) {
				return
			}
		case last:
			c.note(incompleteNote)
		default:
			c.err = fmt.Errorf("line %d of the recording is not an event: the file is damaged; check it with kuberelay sessions verify", c.number)
			return
		}
	}
}

// size returns the terminal's size after a resize event.
func (e event) size() (s size, ok bool) {
	if e.code != codeResize {
		return size{}, false
	}
	width, height, _ := strings.Cut(e.data, "x")
	s.width, _ = strconv.Atoi(width)
	s.height, _ = strconv.Atoi(height)
	return s, s.width > 0 && s.height > 0
}

// noteBinary adds a note on how to export a binary event's stream, which is not shown.
func (c *Cast) noteBinary(e event) {
	if e.code == codeBinary {
		stream, _, _ := strings.Cut(e.data, ":")
		c.binary = true
		c.note("to get the start of %.10s: kuberelay sessions export %s --format=binary --stream=%.10[1]s",
			stream, terminal.Quote([]string{c.name}))
	}
}
