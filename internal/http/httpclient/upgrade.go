package httpclient

import (
	"crypto/tls"
	"io"
	"net"
)

// Upgraded is a connection that has switched protocols.
type Upgraded interface {
	net.Conn
	// Head is the raw header block of the 101, including its empty line.
	Head() []byte
	// NetConn is the connection below, as of a tls.Conn.
	NetConn() net.Conn
	// CloseWrite tells the upstream that nothing more will come.
	CloseWrite() error
}

// upgradedConn is an upgraded connection. The transport tracks it until it is closed.
type upgradedConn struct {
	net.Conn
	c    *conn
	head []byte
}

func (s *upgradedConn) Head() []byte      { return s.head }
func (s *upgradedConn) NetConn() net.Conn { return s.Conn }

// Read first reads what came along with the response's headers. One goroutine reads at a time.
func (s *upgradedConn) Read(p []byte) (int, error) {
	if s.c.rd.Buffered() > 0 {
		return s.c.rd.Read(p)
	}
	s.c.rd.DropBuffer()
	n, err := s.Conn.Read(p)
	return n, s.explain(err)
}

func (s *upgradedConn) Write(p []byte) (int, error) {
	n, err := s.Conn.Write(p)
	return n, s.explain(err)
}

// explain names the cause when the connection was killed.
func (s *upgradedConn) explain(err error) error {
	endedCleanly := err == io.EOF && s.c.cause.Load() == nil
	if err == nil || endedCleanly {
		return err
	}
	if cause := s.c.cause.Load(); cause != nil {
		return &Error{Phase: PhaseBody, Addr: s.c.t.o.Address, Received: true, Err: *cause}
	}
	return err
}

func (s *upgradedConn) CloseWrite() error {
	if secure, ok := s.Conn.(*tls.Conn); ok {
		return secure.CloseWrite()
	}
	return s.c.sock.CloseWrite()
}

// Close closes the connection.
func (s *upgradedConn) Close() error {
	s.c.t.discard(s.c, true)
	return nil
}
