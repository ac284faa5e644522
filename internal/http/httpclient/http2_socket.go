package httpclient

import (
	"io"
	"net"

	"github.com/kuberelay/kuberelay/internal/net/hangup"
	"github.com/kuberelay/kuberelay/internal/net/rawio"
)

// http2Socket is the layer of an HTTP/2 connection below TLS. It uses package rawio, which makes system
// calls cheaper. That matters because each event costs one read.
type http2Socket struct {
	net.Conn
	io      io.ReadWriter  // of Conn
	records *rawio.Records // writes to io
}

func newHTTP2Socket(c net.Conn) *http2Socket {
	raw := rawio.Of(c)
	return &http2Socket{Conn: c, io: raw, records: rawio.NewRecords(raw)}
}

func (s *http2Socket) Read(p []byte) (int, error) { return s.io.Read(p) }

func (s *http2Socket) Write(p []byte) (int, error) { return s.records.Write(p) }

// Records is for [rawio.WriteRecords].
func (s *http2Socket) Records() *rawio.Records { return s.records }

// NetConn returns the underlying connection, like [crypto/tls.Conn.NetConn].
func (s *http2Socket) NetConn() net.Conn { return s.Conn }

// HungUp tells package h2client that the server, or an egress proxy or peer before it, has closed the connection.
//
// Outside Linux, the result is always false. There, a write request that begins just as the server closes the
// connection is slightly more likely to be sent on that connection, and to get 502.
func (s *http2Socket) HungUp() bool { return hangup.Happened(rawio.Unwrap(s.Conn)) }
