package recording

import (
	"bytes"
	"encoding/base64"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"unicode/utf8"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/kuberelay/kuberelay/internal/text/terminal"
)

const (
	// sniffSize is how many leading bytes of a stream are checked for a NUL, which marks it as binary. git uses
	// the same rule. The streams of a session with a terminal always count as text.
	sniffSize = 8000
	// maxBinaryRecorded is how much of a binary stream is recorded as it is. For its text, see [textFinder].
	maxBinaryRecorded = 64 << 10

	maxResizeMessage = 256 // the longest message on the resize channel
	maxStatus        = 4 << 10
)

// cast turns the channels of an exec session into asciicast v2.
//
// Source: https://docs.asciinema.org/manual/asciicast/v2/.
type cast struct {
	tty, input bool
	streams    [stderr + 1]stream
	size       []byte // an incomplete resize message
	status     []byte
}

// stream is the recording state of stdin, stdout or stderr.
type stream struct {
	bytes   int64
	head    []byte        // all data so far, kept while the stream may still turn out to be binary
	binary  *binaryStream // nil for text
	partial []byte        // an incomplete UTF-8 sequence
}

// headerLine returns a file's asciicast header. The header is written before the session begins, so it
// has the default terminal size. The client's real size follows as an event.
func headerLine(s *Session) []byte {
	type own struct {
		Version int `json:"version"`
		*Session
	}
	line, _ := json.Marshal(struct { // plain data always marshals
		Version   int    `json:"version"`
		Width     int    `json:"width"`
		Height    int    `json:"height"`
		Timestamp int64  `json:"timestamp"`
		Title     string `json:"title"`
		Command   string `json:"command,omitempty"`
		Own       own    `json:"kuberelay"`
	}{
		2, 80, 24, s.Started.Unix(), s.title(), strings.Join(s.Command, " "), own{FormatVersion, s},
	})
	return append(terminal.EscapeJSON(nil, line), '\n')
}

// add appends the events of a piece.
func (c *cast) add(e *events, p piece) error {
	switch p.channel {
	case status:
		c.addStatus(p.data)
	case resize:
		return c.addSizes(e, p.data)
	default:
		c.addData(e, p)
	}
	return nil
}

func (c *cast) addStatus(data []byte) {
	c.status = append(c.status, data[:min(len(data), maxStatus-len(c.status))]...)
}

func (c *cast) addData(e *events, p piece) {
	s := &c.streams[p.channel]
	before := s.bytes
	s.bytes += int64(len(p.data))
	if !c.tty && s.binary == nil && before < sniffSize {
		switch {
		case bytes.IndexByte(p.data[:min(int64(len(p.data)), sniffSize-before)], 0) >= 0:
			c.beginBinary(e, p.channel)
		case s.bytes < sniffSize:
			s.head = append(s.head, p.data...)
		default:
			s.head = nil
		}
	}
	text := p.data
	if s.binary != nil {
		text = c.addBinary(e, p, before)
	}
	if c.records(p.channel) {
		s.addText(e, codeOf(p.channel), text)
	}
}

func (c *cast) records(on channel) bool { return on != stdin || c.input }

// beginBinary marks a stream as binary, and records it from the start again: the text form may have lost bytes.
func (c *cast) beginBinary(e *events, on channel) {
	s := &c.streams[on]
	e.add(codeMarker, []byte(channelNames[on]+" is binary"))
	s.binary = newBinaryStream()
	c.addBinary(e, piece{channel: on, data: s.head}, 0)
	s.binary.text.recordedAlready(s.head, s.partial)
	s.head = nil
	s.partial = nil
}

// addBinary takes the piece at an offset of a binary stream, and returns the text to record.
func (c *cast) addBinary(e *events, p piece, offset int64) (text []byte) {
	b := c.streams[p.channel].binary
	b.digest.Write(p.data)
	if !c.records(p.channel) {
		return nil
	}
	if n := min(int64(len(p.data)), maxBinaryRecorded-offset); n > 0 {
		e.add(codeBinary, base64.StdEncoding.AppendEncode([]byte(channelNames[p.channel]+":"), p.data[:n]))
	}
	return b.findText(p.data)
}

func codeOf(c channel) byte {
	if c == stdin {
		return codeInput
	}
	return codeOutput
}

// addText appends a text event. It holds back an incomplete UTF-8 sequence until the rest arrives.
func (s *stream) addText(e *events, code byte, data []byte) {
	for len(s.partial) > 0 && !utf8.FullRune(s.partial) {
		if len(data) == 0 {
			return
		}
		if utf8.RuneStart(data[0]) {
			break
		}
		s.partial = append(s.partial, data[0])
		data = data[1:]
	}
	whole := wholeRunes(data)
	if len(s.partial)+whole > 0 {
		e.add(code, s.partial, data[:whole])
	}
	s.partial = append(s.partial[:0], data[whole:]...)
}

// wholeRunes returns the length of data without an incomplete UTF-8 sequence at its end.
func wholeRunes(data []byte) int {
	for i := max(len(data)-utf8.UTFMax+1, 0); i < len(data); i++ {
		if !utf8.FullRune(data[i:]) {
			return i
		}
	}
	return len(data)
}

var errSize = &malformedError{"client", errors.New("a terminal size that cannot be read")}

// addSizes appends resize events. data is part of a stream of JSON objects, which may be split at any
// byte.
func (c *cast) addSizes(e *events, data []byte) error {
	for len(data) > 0 {
		object, rest, complete := bytes.Cut(data, []byte("}"))
		if len(c.size)+len(object) > maxResizeMessage {
			return errSize
		}
		c.size = append(c.size, object...)
		data = rest
		if !complete {
			break
		}
		var size struct{ Width, Height uint16 }
		if json.Unmarshal(append(c.size, '}'), &size) != nil {
			return errSize
		}
		c.size = c.size[:0]
		if size.Width > 0 && size.Height > 0 {
			e.add(codeResize, fmt.Appendf(nil, "%dx%d", size.Width, size.Height))
		}
	}
	return nil
}

// finish appends the last events, and stores the stream totals and the exit code in session.
func (c *cast) finish(e *events, session *Session) {
	for i := range c.streams {
		s := &c.streams[i]
		name := channelNames[i]
		if s.binary != nil {
			s.addText(e, codeOf(channel(i)), s.binary.text.finish())
		}
		if len(s.partial) > 0 {
			e.add(codeOf(channel(i)), s.partial)
		}
		passed := Stream{Bytes: s.bytes, Binary: s.binary != nil}
		if passed.Binary {
			if s.binary.text.full {
				e.add(codeMarker, fmt.Appendf(nil, "only the first %d MiB of the text in %s are recorded", maxFoundText>>20, name))
			}
			passed.SHA256 = hex.EncodeToString(s.binary.digest.Sum(nil))
			e.add(codeMarker, fmt.Appendf(nil, "%s had %d bytes with the SHA-256 %s", name, s.bytes, passed.SHA256))
		}
		if s.bytes > 0 {
			if session.Streams == nil {
				session.Streams = make(map[string]Stream)
			}
			session.Streams[name] = passed
		}
	}
	var message string
	session.ExitCode, message = readStatus(c.status)
	switch {
	case session.ExitCode != nil && *session.ExitCode == 0 && session.Subresource == "attach":
		// A node reports success for every attach that has worked, whatever became of the container.
		session.ExitCode = nil
		e.add(codeMarker, []byte("the container's output has ended; an attach has no exit status"))
	case session.ExitCode != nil:
		e.add(codeMarker, fmt.Appendf(nil, "exit status %d", *session.ExitCode))
	case message != "":
		session.Error = shorten(message, maxName)
		e.add(codeMarker, []byte("error: "+message))
	}
}

// readStatus parses the error channel, which carries a Status from protocol version 4 on, and plain text
// in earlier versions.
//
// Source: k8s.io/client-go, tools/remotecommand/v4.go.
func readStatus(data []byte) (exitCode *int, message string) {
	var s metav1.Status
	if json.Unmarshal(data, &s) != nil {
		return nil, string(data)
	}
	if s.Status == metav1.StatusSuccess {
		return new(0), ""
	}
	if s.Reason == "NonZeroExitCode" && s.Details != nil {
		for _, cause := range s.Details.Causes {
			if code, err := strconv.Atoi(cause.Message); cause.Type == "ExitCode" && err == nil {
				return &code, ""
			}
		}
	}
	return nil, s.Message
}
