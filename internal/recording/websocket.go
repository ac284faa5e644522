package recording

import (
	"encoding/binary"
	"errors"
	"fmt"
)

// Source: RFC 6455, sections 5.2 and 5.5.
const (
	opContinuation = 0x0
	opText         = 0x1
	opBinary       = 0x2
	opClose        = 0x8
	opPing         = 0x9
	opPong         = 0xa

	finalBit     = 0x80
	reservedBits = 0x70
	maskedBit    = 0x80

	maxControlPayload = 125
	// maxWebSocketPayload is what the API server accepts (golang.org/x/net/websocket).
	maxWebSocketPayload = 32 << 20
)

// webSocketFrames finds the payload of the data frames in one direction of a WebSocket.
type webSocketFrames struct {
	fromClient bool
	head       [14]byte
	got        int  // bytes of the current frame so far
	size       int  // the size of the frame's header; 0 until the header is complete
	length     int  // the length of the frame's payload
	fragmented bool // a message has begun, and its final frame has not
	closed     bool // a close frame has come
}

// fragment is a part of a message.
type fragment struct {
	data      []byte
	continues bool // data is the beginning of a continuation frame
	last      bool // the message is complete
}

// next consumes bytes from p, at most up to the end of the current frame, and unmasks them in place.
func (w *webSocketFrames) next(p []byte) (f fragment, rest []byte, err error) {
	for w.size == 0 {
		if len(p) == 0 {
			return f, nil, nil
		}
		n := copy(w.head[w.got:w.headerSize()], p)
		w.got += n
		p = p[n:]
		if w.got == w.headerSize() {
			if err := w.begin(); err != nil {
				return f, nil, err
			}
		}
	}
	at := w.got - w.size
	n := min(w.length-at, len(p))
	if op := w.head[0] & 0xf; op < opClose {
		f = fragment{data: p[:n], continues: op == opContinuation && at == 0, last: !w.fragmented && at+n == w.length}
		if w.fromClient {
			unmask(f.data, [4]byte(w.head[w.size-4:]), at)
		}
	}
	w.got += n
	if at+n == w.length {
		w.got = 0
		w.size = 0
	}
	return f, p[n:], nil
}

// headerSize is the length of the header, as far as it is known yet.
func (w *webSocketFrames) headerSize() int {
	size := 2
	if w.got < size {
		return size
	}
	switch w.head[1] &^ maskedBit {
	case 126:
		size += 2
	case 127:
		size += 8
	}
	if w.head[1]&maskedBit != 0 {
		size += 4
	}
	return size
}

// begin checks a complete header.
func (w *webSocketFrames) begin() error {
	length := uint64(w.head[1] &^ maskedBit)
	switch length {
	case 126:
		length = uint64(binary.BigEndian.Uint16(w.head[2:]))
	case 127:
		length = binary.BigEndian.Uint64(w.head[2:])
	}
	op := w.head[0] & 0xf
	final := w.head[0]&finalBit != 0
	switch {
	case w.head[0]&reservedBits != 0:
		return errors.New("a compressed WebSocket frame, or one of another extension")
	case (w.head[1]&maskedBit != 0) != w.fromClient:
		return errors.New("a WebSocket frame with the other side's masking")
	case length > maxWebSocketPayload:
		return fmt.Errorf("a WebSocket frame of %d bytes", length)
	case op == opClose, op == opPing, op == opPong:
		if !final || length > maxControlPayload {
			return errors.New("a WebSocket control frame that is fragmented or too long")
		}
		w.closed = w.closed || op == opClose
	case op > opBinary:
		return fmt.Errorf("a WebSocket frame with opcode %d", op)
	case (op == opContinuation) != w.fragmented:
		return errors.New("WebSocket fragments out of order")
	default:
		w.fragmented = !final
	}
	w.size = w.got
	w.length = int(length)
	return nil
}

// unmask unmasks data in place. offset is the position of data in its frame's payload.
func unmask(data []byte, key [4]byte, offset int) {
	var rotated [8]byte
	for i := range rotated {
		rotated[i] = key[(offset+i)%4]
	}
	for word := binary.LittleEndian.Uint64(rotated[:]); len(data) >= 8; data = data[8:] {
		binary.LittleEndian.PutUint64(data, binary.LittleEndian.Uint64(data)^word)
	}
	for i := range data {
		data[i] ^= rotated[i]
	}
}
