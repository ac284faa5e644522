package connlimit

import (
	"io"
	"net"

	"github.com/kuberelay/kuberelay/internal/net/proxyheader"
	"github.com/kuberelay/kuberelay/internal/net/rawio"
)

// wrap reports to m what conn receives, and when it is closed. The connection
// keeps its concrete type's methods: sendfile and splice (ReadFrom),
// CloseWrite, and SyscallConn for the peer's credentials.
func wrap(conn net.Conn, m *tracked) net.Conn {
	m.conn = conn
	switch conn := conn.(type) {
	case *net.TCPConn:
		return &tcpConn{conn, rawio.Of(conn), m}
	case *proxyheader.Conn:
		return &tcpConn{conn.TCPConn, rawio.Of(conn.TCPConn), m}
	case *net.UnixConn:
		return &unixConn{conn, m}
	}
	return &anyConn{conn, m}
}

type (
	tcpConn struct {
		*net.TCPConn
		io io.ReadWriter
		m  *tracked
	}
	unixConn struct {
		*net.UnixConn
		m *tracked
	}
	anyConn struct {
		net.Conn
		m *tracked
	}
)

func (c *tcpConn) Read(b []byte) (int, error) {
	n, err := c.io.Read(b)
	c.m.received(n)
	return n, err
}

func (c *tcpConn) Write(b []byte) (int, error) { return c.io.Write(b) }

func (c *tcpConn) RemoteAddr() net.Addr { return c.m.conn.RemoteAddr() }

func (c *unixConn) Read(b []byte) (int, error) {
	n, err := c.UnixConn.Read(b)
	c.m.received(n)
	return n, err
}

func (c *anyConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	c.m.received(n)
	return n, err
}

func (c *tcpConn) Close() error {
	c.m.untrack()
	return c.TCPConn.Close()
}

func (c *unixConn) Close() error {
	c.m.untrack()
	return c.UnixConn.Close()
}

func (c *anyConn) Close() error {
	c.m.untrack()
	return c.Conn.Close()
}

func (c *tcpConn) tracked() *tracked  { return c.m }
func (c *unixConn) tracked() *tracked { return c.m }
func (c *anyConn) tracked() *tracked  { return c.m }

// Proxied reports whether a PROXY header has named the source of an accepted connection.
func Proxied(conn net.Conn) (proxied bool) {
	if m := trackedOf(conn); m != nil {
		_, proxied = m.conn.(*proxyheader.Conn)
	}
	return proxied
}

// trackedOf finds the tracked connection that [Limiter.Listen] created for an accepted
// connection, also inside connections with a NetConn method, such as TLS ones.
func trackedOf(conn net.Conn) *tracked {
	for layer := range rawio.Layers(conn) {
		if c, ok := layer.(interface{ tracked() *tracked }); ok {
			return c.tracked()
		}
	}
	return nil
}
