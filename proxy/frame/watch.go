package frame

import (
	"bytes"
	"encoding/binary"
	"mime"
	"strings"
)

// framing is how a streamed body is cut into frames.
type framing uint8

const (
	unframed framing = iota // the framing is unknown, so the stream may end anywhere
	lines                   // JSON watch events and log lines: each ends in a newline
	lengths                 // protobuf watch events: a 4-byte big-endian length before each
)

// framingOf reads the framing from a response's Content-Type and
// Content-Encoding. Compressed streams cannot be cut and count as unframed.
//
// Source: apimachinery, pkg/runtime/serializer/{json,protobuf}: the stream
// serializers' framers.
func framingOf(contentType, contentEncoding string) framing {
	if contentEncoding != "" && contentEncoding != "identity" {
		return unframed
	}
	mediaType, _, err := mime.ParseMediaType(contentType)
	switch {
	case err != nil:
		return unframed
	case mediaType == "application/json", strings.HasPrefix(mediaType, "text/"), strings.HasSuffix(mediaType, "+json"):
		return lines
	case mediaType == "application/vnd.kubernetes.protobuf":
		return lengths
	}
	return unframed
}

// Watch follows the body of a watch or a log and knows where frames end. The
// zero value is for a body without frames.
type Watch struct {
	framing   framing
	inside    bool // a frame has begun but is not complete
	header    [4]byte
	headerLen int
	left      uint64 // bytes of the current length-delimited frame still to come
}

// NewWatch returns a Watch for a response with the given Content-Type and
// Content-Encoding.
func NewWatch(contentType, contentEncoding string) Watch {
	return Watch{framing: framingOf(contentType, contentEncoding)}
}

// Boundary reports whether the bytes seen so far end at a frame boundary.
func (w *Watch) Boundary() bool { return !w.inside }

// Advance consumes p, and returns the offset of the last frame boundary in p, or 0 if p has none.
func (w *Watch) Advance(p []byte) (last int) {
	switch w.framing {
	case lines:
		last = bytes.LastIndexByte(p, '\n') + 1
		w.inside = last < len(p) || (last == 0 && w.inside && len(p) == 0)
		return last
	case lengths:
		return w.advanceLengths(p)
	}
	return len(p)
}

// Cut consumes p as the last piece of the stream, and returns p up to its last frame boundary. If p
// has no boundary, Cut returns all of p, and the stream has to continue.
func (w *Watch) Cut(p []byte) []byte {
	last := w.Advance(p)
	if last == 0 {
		return p
	}
	w.inside = false
	return p[:last]
}

func (w *Watch) advanceLengths(p []byte) (last int) {
	for i := 0; i < len(p); {
		if w.left == 0 {
			n := copy(w.header[w.headerLen:], p[i:])
			w.headerLen += n
			i += n
			w.inside = true
			if w.headerLen < len(w.header) {
				return last
			}
			w.headerLen = 0
			w.left = uint64(binary.BigEndian.Uint32(w.header[:]))
			if w.left == 0 {
				w.inside = false
				last = i
			}
			continue
		}
		n := min(w.left, uint64(len(p)-i))
		w.left -= n
		i += int(n)
		if w.left == 0 {
			w.inside = false
			last = i
		}
	}
	return last
}
