package listen

import "net"

// Single returns a listener that yields a connection which was accepted already, and then [net.ErrClosed].
// Closing it leaves the connection open. Only one goroutine may call Accept.
func Single(c net.Conn) net.Listener { return &single{conn: c} }

type single struct {
	conn     net.Conn
	accepted bool
}

func (l *single) Accept() (net.Conn, error) {
	if l.accepted {
		return nil, net.ErrClosed
	}
	l.accepted = true
	return l.conn, nil
}

func (l *single) Addr() net.Addr { return l.conn.LocalAddr() }
func (l *single) Close() error   { return nil }
