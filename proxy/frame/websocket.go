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

	fragmented bool // the latest data frame is not the last one of its message
	begins     bool // the next byte of the payload is a message's first
	first      byte
}

// Boundary reports whether the bytes seen so far end at a frame boundary.
func (f *WebSocket) Boundary() bool { return f.got == 0 && f.left == 0 }

// Closed reports whether the header of a close frame has been seen.
func (f *WebSocket) Closed() bool { return f.closed }

// InMessage reports whether the bytes seen so far end inside a frame, or between the fragments of a message.
func (f *WebSocket) InMessage() bool { return f.fragmented || !f.Boundary() }

// FirstByte returns the first byte of the latest message that has one, as the server has sent it.
func (f *WebSocket) FirstByte() byte { return f.first }

// Advance consumes the next bytes of the connection.
func (f *WebSocket) Advance(p []byte) {
	for len(p) > 0 {
		p = p[f.Step(p):]
	}
}

// Step consumes the next bytes of the connection up to the end of a frame, and returns their number.
func (f *WebSocket) Step(p []byte) (n int) {
	for f.left == 0 && n < len(p) {
		copied := copy(f.header[f.got:f.size()], p[n:])
		f.got += copied
		n += copied
		if f.got >= 2 && f.got == f.size() {
			f.left = f.payload()
			f.noteKind(f.header[0])
			f.got = 0
			break
		}
	}
	payload := min(f.left, uint64(len(p)-n))
	if f.begins && payload > 0 {
		f.first = p[n]
		f.begins = false
	}
	f.left -= payload
	return n + int(payload)
}

// noteKind takes the first byte of a frame.
func (f *WebSocket) noteKind(b byte) {
	opcode := b & 0xf
	f.closed = f.closed || b == closeFrame
	f.begins = opcode == textOpcode || opcode == binaryOpcode
	if opcode <= binaryOpcode {
		f.fragmented = b&finalBit == 0
	}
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

// The parts of a frame's first byte.
const (
	finalBit     = 0x80
	textOpcode   = 1
	binaryOpcode = 2
	closeFrame   = finalBit | 8
)

// Message returns a server's frame with a whole message of less than 64 KiB, which is text or binary.
func Message(text bool, payload []byte) []byte {
	b := []byte{finalBit | binaryOpcode, byte(len(payload))}
	if text {
		b[0] = finalBit | textOpcode
	}
	if len(payload) > 125 {
		b[1] = 126
		b = binary.BigEndian.AppendUint16(b, uint16(len(payload)))
	}
	return append(b, payload...)
}

// Close codes (RFC 6455, section 7.4.1).
const (
	NormalClosure   = 1000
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
