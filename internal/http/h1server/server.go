package h1server

import (
	"context"
	"crypto/tls"
	"errors"
	"maps"
	"net"
	"net/http"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kuberelay/kuberelay/internal/net/hangup"
	"github.com/kuberelay/kuberelay/internal/run/backoff"
)

// Server serves HTTP/1.1 and 1.0 to a handler, as [http.Server] does. Its fields must
// not change after the first call of Serve. Its methods are safe for concurrent use.
//
// For a handler, these things differ from net/http:
//
//   - A request's context is its connection's. It ends when the client leaves, not
//     when the handler returns.
//   - The request, the writer and their header maps are used again for the
//     connection's next request. The strings and slices in them are not reused.
//   - The request's body may be read by another goroutine, while the response is
//     written, and even after the handler has returned: such reads fail.
//   - No Content-Type is guessed.
//   - The writer has two more methods, Detach and AtEnd.
type Server struct {
	// Handler serves requests. Required.
	Handler http.Handler
	// MaxHeaderBytes bounds a request line with its fields. Default: 1 MiB.
	MaxHeaderBytes int
	// HeadTimeout bounds the TLS handshake, and then the reading of each request's headers. It counts from
	// the start of the connection for the first request, and from the first byte for later ones. Required.
	HeadTimeout time.Duration
	// IdleTimeout is how long a connection may stay without a request; it may be
	// closed up to an eighth earlier. Required.
	IdleTimeout time.Duration
	// ConnContext, if not nil, returns the context of an accepted connection. It is
	// called for one connection of a listener at a time.
	ConnContext func(context.Context, net.Conn) context.Context
	// NextProto, if not nil, serves a connection for which TLS has negotiated
	// another protocol. The connection counts as in use until NextProto returns, and
	// is closed then.
	NextProto func(context.Context, *tls.Conn)
	// AcceptFailed, if not nil, is called with each error after which Serve tries
	// again, such as a lack of file descriptors.
	AcceptFailed func(error)
	// Refused, if not nil, is called for each request that the server itself refuses. why never quotes the
	// request.
	Refused func(client string, code int, why string)
	// HandshakeFailed, if not nil, is called for each TLS handshake that fails.
	HandshakeFailed func(client net.Addr, err error)

	hangups  hangup.Poller
	draining atomic.Bool // each response is its connection's last

	mu     sync.Mutex
	conns  map[*serverConn]struct{} // guarded by mu
	closed bool                     // guarded by mu
}

// Serve accepts connections until the listener fails or is closed, and returns
// its error. For a *tls.Conn it performs the handshake.
func (s *Server) Serve(l net.Listener) error {
	var pause time.Duration
	for {
		nc, err := l.Accept()
		if err == nil {
			pause = 0
			s.accept(nc)
			continue
		}
		var temporary interface{ Temporary() bool }
		if !errors.As(err, &temporary) || !temporary.Temporary() {
			return err
		}
		if s.AcceptFailed != nil {
			s.AcceptFailed(err)
		}
		pause = backoff.Next(pause, 5*time.Millisecond, time.Second)
		time.Sleep(pause)
	}
}

func (s *Server) accept(nc net.Conn) {
	ctx := context.WithValue(context.Background(), http.LocalAddrContextKey, nc.LocalAddr())
	if s.ConnContext != nil {
		ctx = s.ConnContext(ctx, nc)
	}
	c := newServerConn(ctx, s, nc)
	if !s.track(c) {
		c.abort()
		return
	}
	c.spawn((*serverConn).open)
}

// track adds a connection, unless the server is closed.
func (s *Server) track(c *serverConn) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed {
		return false
	}
	if s.conns == nil {
		s.conns = make(map[*serverConn]struct{})
	}
	s.conns[c] = struct{}{}
	return true
}

func (s *Server) forget(c *serverConn) {
	s.mu.Lock()
	defer s.mu.Unlock()
	delete(s.conns, c)
}

func (s *Server) connections() []*serverConn {
	s.mu.Lock()
	defer s.mu.Unlock()
	return slices.Collect(maps.Keys(s.conns))
}
