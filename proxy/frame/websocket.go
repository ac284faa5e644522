package frame

import (
	"encoding/binary"

	"github.com/kuberelay/kuberelay/internal/text/message"
)

// WebSocket follows one direction of a WebSocket connection and knows where
// frames end.
//
// Source: RFC 6455, section 5.2.
type WebSocket struct {
	header [14]byte // header of the next frame: 2 to 14 bytes
	got    int      // how many bytes of the header have come
	left   uint64   // bytes of the payload still to come
	closed bool     // a close frame has come
}

// Boundary reports whether the bytes seen so far end at a frame boundary.
func (f *WebSocket) Boundary() bool { return f.got == 0 && f.left == 0 }

// Closed reports whether the header of a close frame has been seen.
func (f *WebSocket) Closed() bool { return f.closed }

// Step consumes the next bytes of the connection up to the end of a frame, and returns their number.
func (f *WebSocket) Step(p []byte) (n int) {
	for f.left == 0 && n < len(p) {
		copied := copy(f.header[f.got:f.size()], p[n:])
		f.got += copied
		n += copied
		if f.got >= 2 && f.got == f.size() {
			f.left = f.payload()
			f.closed = f.closed || f.header[0] == closeFrame
			f.got = 0
			break
		}
	}
	payload := min(f.left, uint64(len(p)-n))
	f.left -= payload
	return n + int(payload)
}

// size is the length of the header, as far as it is known yet.
func (f *WebSocket) size() int {
	if f.got < 2 {
		return 2
	}
	size := 2
	switch f.header[1] & 0x7f {
	case 126:
		size += 2
	case 127:
		size += 8
	}
	if f.header[1]&0x80 != 0 { // masked
		size += 4
	}
	return size
}

// payload is the payload's length, once the header is complete.
func (f *WebSocket) payload() uint64 {
	switch n := f.header[1] & 0x7f; n {
	case 126:
		return uint64(binary.BigEndian.Uint16(f.header[2:]))
	case 127:
		return binary.BigEndian.Uint64(f.header[2:])
	default:
		return uint64(n)
	}
}

// closeFrame is the first byte of a close frame.
const closeFrame = 0x88

// Close codes (RFC 6455, section 7.4.1).
const (
	PolicyViolation = 1008 // the connection is no longer allowed
	InternalError   = 1011 // the connection cannot be served any longer
)

// Close returns a server's close frame with a code and a reason, of
// which up to 123 bytes are sent.
func Close(code uint16, reason string) []byte {
	reason = message.CutWith(reason, 123, "") // half a character would be a protocol error
	frame := append(make([]byte, 0, 4+len(reason)), closeFrame, byte(2+len(reason)))
	frame = binary.BigEndian.AppendUint16(frame, code)
	return append(frame, reason...)
}
