package recording

import (
	"bytes"
	"encoding/base64"
	"encoding/binary"
	"net/http"
	"strings"

	"github.com/moby/spdystream/spdy"
)

// wire makes the frames of one connection.
type wire interface {
	name() string
	webSocket() bool
	header() http.Header
	// open returns what the client and the server send first.
	open() (client, server []byte)
	frame(c channel, data string) []byte
}

func wires() []wire {
	return []wire{
		webSocketWire("v5.channel.k8s.io"), webSocketWire("v4.channel.k8s.io"), webSocketWire("v4.base64.channel.k8s.io"), spdyWire("v4.channel.k8s.io"),
	}
}

const v5 = webSocketWire("v5.channel.k8s.io")

type webSocketWire string

func (w webSocketWire) name() string                  { return "WebSocket " + string(w) }
func (webSocketWire) webSocket() bool                 { return true }
func (w webSocketWire) header() http.Header           { return http.Header{webSocketField: {string(w)}} }
func (w webSocketWire) open() (client, server []byte) { return nil, w.frame(stdout, "") }

func (w webSocketWire) frame(c channel, data string) []byte {
	if strings.Contains(string(w), "base64") {
		return wsFrame(finalBit|opText, c == stdin || c == resize, string('0'+rune(c))+base64.StdEncoding.EncodeToString([]byte(data)))
	}
	return wsFrame(finalBit|opBinary, c == stdin || c == resize, string(rune(c))+data)
}

func wsFrame(first byte, masked bool, payload string) []byte {
	b := []byte{first, byte(len(payload))}
	switch {
	case len(payload) > 0xffff:
		b = binary.BigEndian.AppendUint64([]byte{first, 127}, uint64(len(payload)))
	case len(payload) > 125:
		b = binary.BigEndian.AppendUint16([]byte{first, 126}, uint16(len(payload)))
	}
	if !masked {
		return append(b, payload...)
	}
	key := []byte{0x37, 0xfa, 0x21, 0x3d}
	b[1] |= maskedBit
	b = append(b, key...)
	for i := range len(payload) {
		b = append(b, payload[i]^key[i%4])
	}
	return b
}

type spdyWire string

func (w spdyWire) name() string        { return "SPDY " + string(w) }
func (spdyWire) webSocket() bool       { return false }
func (w spdyWire) header() http.Header { return http.Header{spdyField: {string(w)}} }

// streamOf is not in the order of the channels, as with kubectl.
func streamOf(c channel) spdy.StreamId { return [channels]spdy.StreamId{3, 5, 7, 1, 9}[c] }

func (spdyWire) open() (client, server []byte) {
	var opens, replies []spdy.Frame
	for _, c := range []channel{status, stdin, stdout, stderr, resize} {
		opens = append(opens, synStream(streamOf(c), "streamType", channelNames[c]))
		replies = append(replies, &spdy.SynReplyFrame{StreamId: streamOf(c), Headers: http.Header{}})
	}
	return spdyFramed(opens...), spdyFramed(replies...)
}

func (spdyWire) frame(c channel, data string) []byte {
	return spdyFramed(&spdy.DataFrame{StreamId: streamOf(c), Data: []byte(data)})
}

func synStream(id spdy.StreamId, name, value string) spdy.Frame {
	return &spdy.SynStreamFrame{StreamId: id, Headers: http.Header{name: {value}}}
}

// spdyFramed writes frames as client-go does.
func spdyFramed(frames ...spdy.Frame) []byte {
	var b bytes.Buffer
	framer, err := spdy.NewFramer(&b, nil)
	for _, f := range frames {
		if err == nil {
			err = framer.WriteFrame(f)
		}
	}
	if err != nil {
		panic(err)
	}
	return b.Bytes()
}
