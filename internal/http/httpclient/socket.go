package httpclient

import (
	"crypto/tls"
	"errors"
	"io"
	"net"
	"os"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/kuberelay/kuberelay/internal/http/h1wire"
	"github.com/kuberelay/kuberelay/internal/net/neterr"
	"github.com/kuberelay/kuberelay/internal/net/rawio"
)

// socket is the layer of a connection below TLS. It counts the bytes written, and has a probe mode in which
// reads do not block. An idle connection is checked by reading through TLS in that mode, which processes
// session tickets, and detects alerts and buffered data.
type socket struct {
	net.Conn
	io      io.ReadWriter // of Conn
	written atomic.Int64
	opened  time.Time
	active  atomic.Int64 // when bytes last passed, as the time since opened

	// These belong to the connection's current owner.
	probing        bool
	ignoreDeadline bool    // the deadline was for the response headers, which have arrived
	inner          *socket // the socket below Conn when Conn is TLS to a proxy
}

func newSocket(c net.Conn) *socket {
	if s, ok := c.(*socket); ok {
		return s
	}
	s := &socket{Conn: c, io: rawio.Of(c), opened: time.Now()}
	if secure, ok := c.(*tls.Conn); ok {
		s.inner, _ = secure.NetConn().(*socket)
	}
	return s
}

// NetConn returns the underlying connection, like [tls.Conn.NetConn].
func (s *socket) NetConn() net.Conn { return s.Conn }

func (s *socket) Write(p []byte) (int, error) {
	n, err := s.io.Write(p)
	if n > 0 {
		s.written.Add(int64(n))
		s.active.Store(int64(time.Since(s.opened)))
	}
	return n, err
}

func (s *socket) Read(p []byte) (int, error) {
	if s.probing {
		return s.tryRead(p)
	}
	n, err := s.io.Read(p)
	if err != nil && s.ignoreDeadline && errors.Is(err, os.ErrDeadlineExceeded) {
		// Clearing the deadline only here saves a timer operation per response: see conn.arm.
		_ = s.SetDeadline(time.Time{})
		n, err = s.io.Read(p)
	}
	if n > 0 {
		s.active.Store(int64(time.Since(s.opened)))
	}
	return n, err
}

// tryRead reads without blocking. A Conn from a custom dial function may not support that; only data that TLS
// has buffered is then detected.
func (s *socket) tryRead(p []byte) (int, error) {
	if s.inner != nil {
		s.inner.probing = true
		n, err := s.Conn.Read(p)
		s.inner.probing = false
		return n, err
	}
	if socket, ok := s.io.(interface{ TryRead([]byte) (int, error) }); ok {
		if n, err := socket.TryRead(p); err != syscall.EAGAIN {
			return n, err
		}
	}
	return 0, h1wire.ErrWouldBlock
}

// isClosedByPeer reports whether err is how a read or write says that the
// other side is gone.
func isClosedByPeer(err error) bool {
	return errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) || neterr.Of(err).ClosedByPeer()
}

// CloseWrite half-closes the connection, if its type supports that.
func (s *socket) CloseWrite() error {
	if half, ok := s.Conn.(interface{ CloseWrite() error }); ok {
		return half.CloseWrite()
	}
	return errors.ErrUnsupported
}
