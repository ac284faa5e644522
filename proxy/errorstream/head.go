package errorstream

import (
	"encoding/binary"

	"github.com/moby/spdystream/spdy"
)

// Source: SPDY Protocol, Draft 3.1, sections 2.2 and 2.6.
const (
	headerSize = 8
	idSize     = 4
	controlBit = 0x80
	finFlag    = 0x01 // the same in data frames and control frames
)

// head is the beginning of a frame: its header, and a control frame's stream ID.
type head []byte

// size returns how many bytes a complete head has, as far as that is known yet.
func (h head) size() int {
	if len(h) >= headerSize && h.isControl() && h.length() >= idSize {
		return headerSize + idSize
	}
	return headerSize
}

func (h head) isControl() bool { return h[0]&controlBit != 0 }

func (h head) fin() bool { return h[4]&finFlag != 0 }

func (h head) length() int { return int(binary.BigEndian.Uint32(h[4:]) & 0xffffff) }

// control returns the type of a control frame. It returns 0 for a data frame, a frame of another version of SPDY, and
// one that is too short for any type.
func (h head) control() spdy.ControlFrameType {
	if binary.BigEndian.Uint16(h) != controlBit<<8|spdy.Version || h.length() < idSize {
		return 0
	}
	return spdy.ControlFrameType(binary.BigEndian.Uint16(h[2:]))
}

// stream returns the ID of the stream that a data frame, SYN_REPLY, RST_STREAM or HEADERS belongs to, and 0 for other
// frames.
func (h head) stream() uint32 {
	if !h.isControl() {
		return binary.BigEndian.Uint32(h)
	}
	switch h.control() {
	case spdy.TypeSynReply, spdy.TypeRstStream, spdy.TypeHeaders:
		return binary.BigEndian.Uint32(h[headerSize:])
	default:
		return 0
	}
}

// closes reports whether a client reads nothing from the stream after this frame. client-go stops reading all streams
// at a GOAWAY.
func (h head) closes(id uint32) bool {
	if h.control() == spdy.TypeGoAway {
		return true
	}
	return h.stream() == id && (h.fin() || h.control() == spdy.TypeRstStream)
}
