package h1server

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"time"
)

var errPlainRequest = errors.New("the client sent an HTTP request to an HTTPS server")

// handshake reports whether TLS is established and HTTP/1 follows. For another protocol,
// handshake returns when NextProto does.
func (c *serverConn) handshake(secure *tls.Conn) bool {
	s := c.server
	c.state.CompareAndSwap(readingHeaders, handshaking)
	_ = secure.SetDeadline(time.Now().Add(s.HeadTimeout)) // fails on a closed connection, as the handshake does
	if err := secure.HandshakeContext(context.Background()); err != nil {
		record, ok := errors.AsType[tls.RecordHeaderError](err)
		if ok && record.Conn != nil && isPlainRequest(record.RecordHeader) {
			// The same response as net/http's. On error, the client has left.
			_, _ = io.WriteString(record.Conn, "HTTP/1.0 400 Bad Request\r\n\r\nClient sent an HTTP request to an HTTPS server.\n")
			err = errPlainRequest
		}
		if s.HandshakeFailed != nil {
			s.HandshakeFailed(secure.RemoteAddr(), err)
		}
		return false
	}
	c.state.CompareAndSwap(handshaking, readingHeaders)
	_ = secure.SetDeadline(time.Time{})
	state := secure.ConnectionState()
	c.tls = &state
	if p := state.NegotiatedProtocol; p == "" || p == "http/1.1" {
		return true
	}
	if s.NextProto != nil && c.state.CompareAndSwap(readingHeaders, active) {
		s.NextProto(c.ctx, secure)
	}
	return false
}

// isPlainRequest reports whether a client has sent HTTP instead of a TLS record.
func isPlainRequest(begin [5]byte) bool {
	switch string(begin[:]) {
	case "GET /", "HEAD ", "POST ", "PUT /", "OPTIO", "PATCH", "DELET":
		return true
	}
	return false
}
