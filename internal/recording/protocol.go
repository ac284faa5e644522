package recording

import (
	"errors"
	"fmt"
	"net/http"
	"regexp"
	"strings"
	"sync"

	"github.com/kuberelay/kuberelay/auth/header"
)

// channel is one of the streams of an exec session, identified by its number in a WebSocket message.
//
// Source: k8s.io/apimachinery, pkg/util/remotecommand/constants.go.
type channel uint8

const (
	stdin channel = iota
	stdout
	stderr
	status
	resize
	channels // how many there are
)

// channelNames are also the values of SPDY's header streamtype.
var channelNames = [channels]string{"stdin", "stdout", "stderr", "error", "resize"}

// piece is a chunk of one channel's data.
type piece struct {
	channel channel
	data    []byte
}

// frameReader parses one direction of a session's connection. Its input may be split at any byte.
type frameReader interface {
	// read appends the channels' data in p to pieces, which then refer to p. The reader of a
	// client may change p. After an error, read must not be called again.
	read(pieces []piece, p []byte) ([]piece, error)
	// unfinished is how many of the bytes so far belong to a frame that is not complete.
	unfinished() int
	// output returns a server frame with data on stdout, to be inserted before the frame that is being
	// read. It returns nil if that is not possible.
	output(data []byte) []byte
	// ending returns the frames with which a server would end the session with a message on the error channel, or
	// nil if that is not possible.
	ending(message []byte) []byte
}

// appendPiece appends data as a piece. It refuses data that flows in the wrong direction for its
// channel.
func appendPiece(pieces []piece, fromClient bool, c channel, data []byte) ([]piece, error) {
	switch {
	case len(data) == 0:
		return pieces, nil
	case fromClient != (c == stdin || c == resize):
		return nil, fmt.Errorf("data on the other side's channel %s", channelNames[c])
	}
	return append(pieces, piece{c, data}), nil
}

// protocol is a sub-protocol of exec and attach over one of the two transports.
type protocol struct {
	webSocket bool // or SPDY/3.1
	base64    bool
	version   int
}

// The header fields with which a client offers sub-protocols, and a server chooses one.
const (
	webSocketField  = "Sec-Websocket-Protocol"
	spdyField       = "X-Stream-Protocol-Version"
	extensionsField = "Sec-Websocket-Extensions"
)

var knownProtocol = sync.OnceValue(func() *regexp.Regexp {
	return regexp.MustCompile(`^(?:(?:v([2-5])\.)?(base64\.)?channel\.k8s\.io)?$`)
})

// parseProtocol reports false for a sub-protocol that cannot be recorded. An empty name means version 1.
func parseProtocol(webSocket bool, name string) (protocol, bool) {
	match := knownProtocol().FindStringSubmatch(name)
	if match == nil {
		return protocol{}, false
	}
	p := protocol{webSocket: webSocket, base64: match[2] != "", version: 1}
	if match[1] != "" {
		p.version = int(match[1][0] - '0')
	}
	return p, webSocket || !p.base64
}

func protocolField(webSocket bool) string {
	if webSocket {
		return webSocketField
	}
	return spdyField
}

// offers splits the sub-protocols in a request's header by whether they can be recorded. An empty
// name is an offer, too: servers accept it.
func offers(webSocket bool, h http.Header) (known, unknown []string) {
	for _, value := range h[protocolField(webSocket)] {
		for name := range strings.SplitSeq(value, ",") {
			name = strings.TrimSpace(name)
			if strings.HasPrefix(name, header.BearerSubprotocol) {
				continue
			}
			if _, ok := parseProtocol(webSocket, name); ok {
				known = append(known, name)
			} else {
				unknown = append(unknown, name)
			}
		}
	}
	return known, unknown
}

// errBody refuses a request with a body, regardless of onFailure: a server that switches protocols reads a body as
// the first frames, which no tap has seen.
var errBody = errors.New("its request has a body")

// checkRequest refuses a request that has a body, or offers only sub-protocols that cannot be recorded.
func checkRequest(webSocket bool, r *http.Request) error {
	if r.ContentLength != 0 {
		return errBody
	}
	if known, unknown := offers(webSocket, r.Header); len(known) == 0 && len(unknown) > 0 {
		return unknownProtocol(unknown[0])
	}
	return nil
}

// unknownProtocol returns the error for an unknown sub-protocol. It quotes the name only if it looks
// like a protocol, because bearer tokens are sent in the same header.
func unknownProtocol(name string) error {
	if len(name) > 64 || !strings.HasSuffix(name, ".k8s.io") {
		return errors.New("its sub-protocol is not known: use v5.channel.k8s.io or an older one")
	}
	return fmt.Errorf("its sub-protocol %q is not known: use v5.channel.k8s.io or an older one", name)
}

// chosenProtocol returns the sub-protocol that the headers of a 101 response select.
func chosenProtocol(webSocket bool, h http.Header) (protocol, error) {
	name := strings.Join(h[protocolField(webSocket)], ",")
	p, ok := parseProtocol(webSocket, name)
	switch {
	case !ok:
		return p, unknownProtocol(name)
	case webSocket && h.Get(extensionsField) != "":
		return p, errors.New("the API server uses a WebSocket extension")
	}
	return p, nil
}

// readers returns a reader for each direction.
func (p protocol) readers() (client, server frameReader) {
	if p.webSocket {
		return &webSocketChannels{protocol: p, frames: webSocketFrames{fromClient: true}}, &webSocketChannels{protocol: p}
	}
	streams := new(spdyStreams)
	return &spdyChannels{streams: streams, frames: spdyFrames{fromClient: true}}, &spdyChannels{streams: streams}
}
