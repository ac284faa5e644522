package h1server

import (
	"io"
	"net"
	"net/http"
	"time"

	"github.com/kuberelay/kuberelay/internal/net/duplex"
	"github.com/kuberelay/kuberelay/internal/net/rawio"
)

// How long a connection that is being closed may still receive data.
const (
	lingerIdle = 5 * time.Second // with less, a lost packet or a busy client could lose the response
	lingerTime = 30 * time.Second
)

// linger closes a connection on which the client may still be sending. A close with unread bytes sends a
// reset, which discards a response that the client has not read yet (RFC 9112 §9.6). So linger closes the
// sending half, and reads until the client closes its own, sends nothing for 5 s, or 30 s have passed, as
// nginx does.
func (c *serverConn) linger() {
	defer c.close()
	// Free the headers now. Any client can make a connection linger, and a lingering connection does not
	// count towards the memory limit for headers.
	c.request = http.Request{}
	c.writer.reset()
	c.rd.Release()
	if half, ok := c.nc.(interface{ CloseWrite() error }); ok && half.CloseWrite() == nil {
		_, _ = io.Copy(io.Discard, lingerReader{c.nc, time.Now().Add(lingerTime)}) // any error ends the wait
	}
}

// socketReadable reports whether the kernel has received something that was not read, such as the keepalive byte of
// a kuberelay proxy. Any goroutine may call it.
func (c *serverConn) socketReadable() bool { return rawio.Readable(rawio.Unwrap(c.nc)) }

// lingerReader reads a connection that is being closed.
type lingerReader struct {
	conn  net.Conn
	until time.Time
}

func (l lingerReader) Read(p []byte) (int, error) {
	_ = l.conn.SetReadDeadline(time.Now().Add(min(lingerIdle, time.Until(l.until)))) // fails as the read does
	return l.conn.Read(p)
}

// close closes the connection cleanly, with TLS's close_notify. Only the goroutine that serves the connection
// may call close.
func (c *serverConn) close() {
	c.nc.Close()
	c.rd.Release()
	c.cancel(nil)
	c.untrack()
}

// abort closes the connection without waiting for anything. Any goroutine may call it.
func (c *serverConn) abort() {
	socket := rawio.Unwrap(c.nc)
	if c.closeEndsResponse.Load() {
		duplex.ResetOnClose(socket)
	}
	socket.Close()
	c.cancel(nil)
	c.untrack()
}

// untrack removes the connection from the poller and the server.
func (c *serverConn) untrack() {
	c.in.stopPolling()
	c.server.forget(c)
}
