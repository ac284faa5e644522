package h2server

import (
	"encoding/binary"
)

// The types and flags of frames that matter here. Source: RFC 9113, section 6.
const (
	frameData         = 0
	frameHeaders      = 1
	frameReset        = 3
	framePing         = 6
	frameGoAway       = 7
	frameWindowUpdate = 8
	frameContinuation = 9

	flagEndStream  = 1
	flagAck        = 1
	flagEndHeaders = 4
)

const prefaceLength = len("PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n")

// frameHeader begins every frame. Source: RFC 9113, section 4.1.
type frameHeader [9]byte

func (h *frameHeader) length() int        { return int(binary.BigEndian.Uint32(h[:]) >> 8) }
func (h *frameHeader) kind() byte         { return h[3] }
func (h *frameHeader) has(flag byte) bool { return h[4]&flag != 0 }
func (h *frameHeader) stream() uint32     { return binary.BigEndian.Uint32(h[5:]) &^ (1 << 31) }

// continued reports whether only a CONTINUATION frame may follow.
func (h *frameHeader) continued() bool {
	return (h.kind() == frameHeaders || h.kind() == frameContinuation) && !h.has(flagEndHeaders)
}

func (h *frameHeader) endsStream() bool {
	if h.kind() == frameReset {
		return true
	}
	return (h.kind() == frameData || h.kind() == frameHeaders) && h.has(flagEndStream)
}

// advances reports whether the frame makes progress on a request or a response.
func (h *frameHeader) advances() bool {
	if h.kind() == frameData {
		return h.length() > 0 || h.has(flagEndStream)
	}
	return h.kind() == frameHeaders || h.kind() == frameWindowUpdate
}
