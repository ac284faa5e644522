package recording

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"

	"github.com/moby/spdystream/spdy"
)

// Source: SPDY Protocol, Draft 3.1, sections 2.2 and 2.6.
const (
	spdyHeaderSize = 8
	controlBit     = 0x80
)

// Kubernetes' streams have up to three short headers.
const (
	maxControlFrame = 2 << 10
	maxHeaderField  = 1 << 10
	maxHeaders      = 16
)

// spdyFrames finds the new streams and the data in one direction of a SPDY connection.
type spdyFrames struct {
	fromClient bool
	head       [spdyHeaderSize]byte
	got        int // bytes of the current frame so far

	// framer is the implementation that kubelets use, so that kuberelay and the kubelet read the same
	// headers. It keeps the header compression state. A server's headers carry nothing of interest, and
	// are not decompressed.
	framer  *spdy.Framer
	control bytes.Buffer // the current control frame
}

// spdyPart is the content of a frame, or of a part of a frame.
type spdyPart struct {
	opened *spdy.SynStreamFrame
	stream uint32 // the stream that data belongs to
	data   []byte
}

// next consumes bytes from p, at most up to the end of the current frame.
func (s *spdyFrames) next(p []byte) (part spdyPart, rest []byte, err error) {
	if s.got < spdyHeaderSize {
		n := copy(s.head[s.got:], p)
		s.got += n
		p = p[n:]
		if s.got < spdyHeaderSize {
			return part, nil, nil
		}
		if err := s.begin(); err != nil {
			return part, nil, err
		}
	}
	left := spdyHeaderSize + s.length() - s.got
	n := min(left, len(p))
	s.got += n
	if n == left {
		s.got = 0
	}
	if s.head[0]&controlBit == 0 {
		return spdyPart{stream: binary.BigEndian.Uint32(s.head[:]), data: p[:n]}, p[n:], nil
	}
	s.control.Write(p[:n])
	if n == left {
		part.opened, err = s.finish()
	}
	return part, p[n:], err
}

func (s *spdyFrames) length() int { return int(binary.BigEndian.Uint32(s.head[4:]) & 0xffffff) }

func (s *spdyFrames) kind() spdy.ControlFrameType {
	return spdy.ControlFrameType(binary.BigEndian.Uint16(s.head[2:]))
}

// begin checks a complete frame header. Lengths must be exact: kubelets ignore the length of some frame
// types, and would then disagree about where the next frame begins.
func (s *spdyFrames) begin() error {
	if s.head[0]&controlBit == 0 {
		return nil
	}
	length := s.length()
	fits := false
	switch s.kind() {
	case spdy.TypeSynStream:
		fits = s.fromClient && length > 10
	case spdy.TypeSynReply:
		fits = !s.fromClient && length >= 4
	case spdy.TypeRstStream, spdy.TypeGoAway, spdy.TypeWindowUpdate:
		fits = length == 8
	case spdy.TypePing:
		fits = length == 4
	case spdy.TypeSettings:
		fits = length%8 == 4
	default: // Kubernetes sends no HEADERS
	}
	version := binary.BigEndian.Uint16(s.head[:]) & 0x7fff
	if version != spdy.Version || !fits || length > maxControlFrame {
		return fmt.Errorf("a SPDY control frame of version %d, type %d and %d bytes", version, s.kind(), length)
	}
	s.control.Reset()
	s.control.Write(s.head[:])
	return nil
}

var errHeaders = errors.New("SPDY headers that are damaged or too large")

// finish reads a complete control frame.
func (s *spdyFrames) finish() (_ *spdy.SynStreamFrame, err error) {
	if s.kind() == spdy.TypeSettings {
		count := binary.BigEndian.Uint32(s.control.Bytes()[spdyHeaderSize:])
		if int64(count) != int64(s.length()/8) {
			return nil, errors.New("SPDY settings of the wrong length")
		}
	}
	if s.kind() != spdy.TypeSynStream {
		return nil, nil
	}
	if s.framer == nil {
		s.framer, err = spdy.NewFramerWithOptions(io.Discard, &s.control,
			spdy.WithMaxHeaderCount(maxHeaders), spdy.WithMaxHeaderFieldSize(maxHeaderField))
		if err != nil {
			return nil, err
		}
	}
	frame, err := s.framer.ReadFrame()
	opened, ok := frame.(*spdy.SynStreamFrame)
	if err != nil || !ok || s.control.Len() > 0 {
		return nil, errHeaders // not err, which may quote the headers
	}
	return opened, nil
}
