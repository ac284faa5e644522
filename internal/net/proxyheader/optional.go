package proxyheader

import (
	"bytes"
	"errors"
	"io"
	"net"
	"os"
)

// Ignore returns a listener whose connections may begin with a header, which is discarded. Since its
// source is not used, anybody may send one. A connection's first Read consumes the header, within
// the caller's deadline, so Accept waits for no client. The client must begin with at least five
// bytes, as in HTTP.
func Ignore(l net.Listener) net.Listener { return ignoringListener{l} }

type ignoringListener struct{ net.Listener }

// Accept implements [net.Listener].
func (l ignoringListener) Accept() (net.Conn, error) {
	c, err := l.Listener.Accept()
	if err != nil {
		return nil, err
	}
	return &ignoringConn{Conn: c}, nil
}

// ignoringConn allows one Read at a time.
type ignoringConn struct {
	net.Conn
	rest io.Reader // what follows the header; nil before the first Read
	err  error     // why the header could not be read
}

// NetConn returns the wrapped connection.
func (c *ignoringConn) NetConn() net.Conn { return c.Conn }

// Read implements [net.Conn].
func (c *ignoringConn) Read(b []byte) (int, error) {
	if c.rest == nil {
		c.rest = c.Conn
		_, c.err = Read(c.Conn)
		if missing, ok := errors.AsType[*MissingError](c.err); ok {
			c.rest = io.MultiReader(bytes.NewReader(missing.Start[:]), c.Conn)
			c.err = nil
		} else if errors.Is(c.err, ErrLeft) || errors.Is(c.err, os.ErrDeadlineExceeded) {
			c.err = io.EOF // net/http would respond to these errors with 400
		}
	}
	if c.err != nil {
		return 0, c.err
	}
	return c.rest.Read(b)
}
