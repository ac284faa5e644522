package httpclient

import (
	"bytes"
	"io"
	"net"
	"sync"

	"github.com/kuberelay/kuberelay/internal/net/hangup"
	"github.com/kuberelay/kuberelay/internal/net/rawio"
)

// http2Socket is the layer of an HTTP/2 connection below TLS. It uses package rawio, which makes system
// calls cheaper. That matters because each event costs one read.
type http2Socket struct {
	net.Conn
	io io.ReadWriter // of Conn

	// writing is a semaphore that guards corked, and keeps TLS records in order. The goroutine that reads
	// also writes records: alerts and key updates.
	writing chan struct{}
	corked  *bytes.Buffer // set between Cork and Uncork
}

var corkBuffers = sync.Pool{New: func() any { return new(bytes.Buffer) }}

func newHTTP2Socket(c net.Conn) *http2Socket {
	return &http2Socket{Conn: c, io: rawio.Of(c), writing: make(chan struct{}, 1)}
}

func (s *http2Socket) Read(p []byte) (int, error) { return s.io.Read(p) }

func (s *http2Socket) Write(p []byte) (int, error) {
	s.writing <- struct{}{}
	defer func() { <-s.writing }()
	if s.corked != nil {
		return s.corked.Write(p)
	}
	return s.io.Write(p)
}

// Cork buffers all writes until Uncork. Without it, crypto/tls makes one system call for every 16 KiB.
func (s *http2Socket) Cork() {
	s.writing <- struct{}{}
	defer func() { <-s.writing }()
	s.corked, _ = corkBuffers.Get().(*bytes.Buffer)
}

// Uncork sends the writes since Cork. After an error, nothing more may be written.
func (s *http2Socket) Uncork() error {
	s.writing <- struct{}{}
	defer func() { <-s.writing }()
	_, err := s.corked.WriteTo(s.io)
	s.corked.Reset()
	corkBuffers.Put(s.corked)
	s.corked = nil
	return err
}

// NetConn returns the underlying connection, like [crypto/tls.Conn.NetConn].
func (s *http2Socket) NetConn() net.Conn { return s.Conn }

// HungUp tells package h2client that the server, or an egress proxy or peer before it, has closed the connection.
//
// Outside Linux, the result is always false. There, a write request that begins just as the server closes the
// connection is slightly more likely to be sent on that connection, and to get 502.
func (s *http2Socket) HungUp() bool { return hangup.Happened(rawio.Unwrap(s.Conn)) }
