package hostupdate

import (
	"bytes"
	"regexp"
	"slices"
	"strings"
	"sync"

	"github.com/kuberelay/kuberelay/internal/cred/secret"
	"github.com/kuberelay/kuberelay/internal/text/message"
)

const (
	// maxLine bounds the bytes of a line that is held back until its end.
	maxLine = 64 << 10
	// maxOutput bounds the bytes that are kept of an output. It leaves room for the longest history.
	maxOutput = 32 << 20
	// shownLines is how many lines of standard output explain a failure.
	shownLines = 20
)

// remoteOutput keeps one output of a remote command, and passes it on line by line.
type remoteOutput struct {
	onLine func([]byte)
	line   []byte // the part that is not passed on yet
	kept   []byte
}

// Write never fails: an update goes on if nobody reads its output.
func (o *remoteOutput) Write(p []byte) (int, error) {
	o.kept = append(o.kept, p[:min(len(p), maxOutput-len(o.kept))]...)
	for part := range bytes.Lines(p) {
		o.line = append(o.line, part...)
		if bytes.HasSuffix(part, []byte("\n")) || len(o.line) >= maxLine {
			o.flush()
		}
	}
	return len(p), nil
}

func (o *remoteOutput) flush() {
	o.onLine(o.line)
	o.line = o.line[:0]
}

// base64Word matches what may be a line of a bundle, or a piece of one. A shorter piece reveals nothing, and an
// ordinary word of that length could occur in a large bundle by chance.
var base64Word = sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(`[A-Za-z0-9+/]{8,}={0,2}`) })

// forDisplay returns a line of another host's output as indented text that is safe for a terminal; "" if it is empty.
// It redacts the bundle: a remote shell that takes its input for commands quotes each line in an error.
func forDisplay(line, bundle []byte) string {
	redacted := base64Word().ReplaceAllStringFunc(string(line), func(word string) string {
		if bytes.Contains(bundle, []byte(word)) {
			return secret.Redacted
		}
		return word
	})
	text := message.OneLine(redacted)
	if text == "" {
		return ""
	}
	indent := len(redacted) - len(strings.TrimLeft(redacted, " "))
	return "  " + redacted[:indent] + text + "\n"
}

// lastLines returns the end of an output for display. A login's greeting comes before the cause of a failure.
func lastLines(output, bundle []byte) string {
	lines := slices.Collect(bytes.Lines(output))
	var shown []string
	for _, line := range lines[max(0, len(lines)-shownLines):] {
		shown = append(shown, forDisplay(line[:min(len(line), maxLine)], bundle))
	}
	return strings.Join(slices.Compact(shown), "")
}
