package recording

import (
	"encoding/base64"
	"errors"
	"fmt"

	"github.com/kuberelay/kuberelay/proxy/frame"
)

// closeSignal replaces the channel number in a message that closes a channel (protocol version 5 and
// later). The next byte is the channel to close.
const closeSignal = 255

// webSocketChannels reads messages whose first byte is a channel.
//
// Source: k8s.io/streaming, pkg/httpstream/wsstream/conn.go.
type webSocketChannels struct {
	protocol protocol
	frames   webSocketFrames
	message  message
}

// message is the parser's state within one WebSocket message.
type message struct {
	begun   bool
	channel channel // or closeSignal
	rest    int     // bytes after a close signal
	digits  []byte  // base64 characters of an incomplete group of four
	padded  bool    // base64 padding has been read
	input   bool    // the first fragment was on stdin, even if later ones name other channels
}

func (w *webSocketChannels) unfinished() int { return w.frames.got }

func (w *webSocketChannels) read(pieces []piece, p []byte) (_ []piece, err error) {
	for len(p) > 0 {
		var f fragment
		if f, p, err = w.frames.next(p); err != nil {
			return nil, err
		}
		if len(f.data) > 0 {
			if pieces, err = w.appendData(pieces, f); err != nil {
				return nil, err
			}
		}
		if f.last {
			m := &w.message
			incompleteClose := m.channel == closeSignal && m.rest != 1
			if len(m.digits) > 0 || incompleteClose {
				return nil, errors.New("a WebSocket message that ends too early")
			}
			w.message = message{}
		}
	}
	return pieces, nil
}

func (w *webSocketChannels) appendData(pieces []piece, f fragment) (_ []piece, err error) {
	m := &w.message
	data := f.data
	first := channel(data[0])
	if w.protocol.base64 {
		first -= '0'
	}
	closes := data[0] == closeSignal && w.protocol.version >= 5
	switch {
	case !m.begun:
		m.input = first == stdin
	case !w.frames.fromClient || !f.continues:
		// Only a client's continuation frame can begin another message.

	// The API server treats each frame as a separate message. Kubernetes' client for .NET relies
	// on that: all its writes are fragments, each with a channel.
	case w.protocol.base64 && first == stdin:
		return nil, errors.New("a WebSocket fragment that could be read as input")
	case !w.protocol.base64 && (first == stdin || first == resize || closes):
		*m = message{input: m.input}
	}
	if !m.begun {
		switch {
		case closes:
			m.channel = closeSignal
		case first >= channels:
			return nil, fmt.Errorf("a message on the unknown channel %d", first)
		default:
			m.channel = first
		}
		m.begun = true
		data = data[1:]
	}
	if m.channel == closeSignal {
		m.rest += len(data)
		unknownChannel := len(data) > 0 && channel(data[0]) >= channels
		if m.rest > 1 || unknownChannel {
			return nil, errors.New("a close signal that names no channel")
		}
		return pieces, nil
	}
	if m.input && m.channel == resize { // a server that joins fragments would pass it to the shell
		pieces = append(pieces, piece{stdin, f.data})
	}
	if w.protocol.base64 {
		if data, err = m.decode(data); err != nil {
			return nil, err
		}
	}
	return appendPiece(pieces, w.frames.fromClient, m.channel, data)
}

// decode returns the bytes of all complete groups of four digits.
func (m *message) decode(text []byte) ([]byte, error) {
	digits := append(make([]byte, 0, len(m.digits)+len(text)), m.digits...)
	for _, c := range text {
		if c != '\r' && c != '\n' { // as the API server's decoder does
			digits = append(digits, c)
		}
	}
	whole := len(digits) &^ 3
	data, err := base64.StdEncoding.AppendDecode(nil, digits[:whole])
	dataAfterPadding := m.padded && whole > 0
	if err != nil || dataAfterPadding {
		return nil, errors.New("a message that is not base64")
	}
	if whole > 0 && digits[whole-1] == '=' {
		m.padded = true
	}
	m.digits = append(m.digits[:0], digits[whole:]...)
	return data, nil
}

// ending returns a frame with message on the error channel and a close frame, or nil if they cannot be
// sent now. It uses close code 1000 (normal closure), because kubectl would show any other code instead of
// the message.
func (w *webSocketChannels) ending(message []byte) []byte {
	if w.frames.closed || w.frames.fragmented {
		return nil
	}
	return append(w.frame(status, message), frame.Close(frame.NormalClosure, "")...)
}

func (w *webSocketChannels) output(data []byte) []byte {
	if w.frames.head[0]&0xf == opContinuation { // the client has a part of the message
		return nil
	}
	return w.frame(stdout, data)
}

func (w *webSocketChannels) frame(on channel, data []byte) []byte {
	if w.protocol.base64 {
		return frame.Message(true, base64.StdEncoding.AppendEncode([]byte{'0' + byte(on)}, data))
	}
	return frame.Message(false, append([]byte{byte(on)}, data...))
}
