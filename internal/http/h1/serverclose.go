package h1

import (
	"io"
	"net"
	"net/http"
	"time"
)

// How long a connection that is being closed may still receive data.
const (
	lingerSilence = 5 * time.Second // with less, a lost packet or a busy client could lose the answer
	lingerTime    = 30 * time.Second
)

// linger closes a connection on which the client may still be sending. A close with
// unread bytes is a reset, which takes the answer from a client that has not read it
// yet (RFC 9112 §9.6). So it closes the sending half, and reads until the client
// closes its own, sends nothing for 5 s, or 30 s have passed, as nginx does.
func (c *serverConn) linger() {
	defer c.close()
	// Anyone can make a connection linger, and no limit counts its head any longer.
	c.request = http.Request{}
	c.answer.reset()
	c.rd.release()
	if half, ok := c.nc.(interface{ CloseWrite() error }); ok && half.CloseWrite() == nil {
		_, _ = io.Copy(io.Discard, lingering{c.nc, time.Now().Add(lingerTime)}) // any error is the end
	}
}

// lingering reads a connection that is being closed.
type lingering struct {
	conn  net.Conn
	until time.Time
}

func (l lingering) Read(p []byte) (int, error) {
	_ = l.conn.SetReadDeadline(time.Now().Add(min(lingerSilence, time.Until(l.until)))) // fails as the read does
	return l.conn.Read(p)
}

// close closes the connection in order, with TLS's close_notify. Only the goroutine
// that serves it may call it.
func (c *serverConn) close() {
	c.nc.Close()
	c.rd.release()
	c.cancel(nil)
	c.disown()
}

// cut closes the connection without waiting for anything. Any goroutine may call it.
func (c *serverConn) cut() {
	bottom(c.nc).Close()
	c.cancel(nil)
	c.disown()
}

// disown has the server forget the connection.
func (c *serverConn) disown() {
	c.in.stopPolling()
	c.server.forget(c)
}

// bottom returns the connection below TLS and other wrappers that have a NetConn method.
func bottom(c net.Conn) net.Conn {
	for {
		wrapper, ok := c.(interface{ NetConn() net.Conn })
		if !ok {
			return c
		}
		c = wrapper.NetConn()
	}
}
