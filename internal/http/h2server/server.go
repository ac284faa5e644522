package h2server

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"log"
	"net"
	"net/http"
	"time"

	"github.com/kuberelay/kuberelay/internal/net/listen"
)

// The limits of a connection.
const (
	maxStreams   = 250
	maxFields    = 16384     // of a request, as in kube-apiserver: each impersonated group is a field
	maxFrame     = 16 << 10  // the least that RFC 9113 allows
	streamWindow = 256 << 10 // unread bytes of one request body
	connWindow   = 1 << 20   // the same for all bodies together
)

// The limits of a connection on which no client has authenticated.
const (
	maxUnauthenticatedRequests = 32 // one at a time
	maxUnauthenticatedFrames   = 1000
	authTimeout                = 30 * time.Second
)

// Options configure a [Server]. All but Refused and LongRunning are required.
type Options struct {
	Handler http.Handler
	// MaxHeaderBytes bounds a request's decoded fields, each of which counts 32 bytes more.
	MaxHeaderBytes int
	// HeadTimeout bounds the reading of each request's headers. It counts from the start of the connection
	// for the first request, and from the first frame for later ones.
	HeadTimeout time.Duration
	// IdleTimeout is how long a connection may stay without a request.
	IdleTimeout time.Duration
	// Refused is called for each request that would mean something else in HTTP/1.1.
	Refused func(client string, code int, why string)
	// LongRunning guesses whether a request will mostly wait. If so, its goroutine keeps the small
	// stack that it begins with. A wrong guess costs some memory or time.
	LongRunning func(*http.Request) bool
}

// Server serves connections. Its methods are safe for concurrent use.
type Server struct {
	options  Options
	draining *event
}

// New returns a server without connections.
func New(o Options) *Server { return &Server{options: o, draining: newEvent()} }

// Drain ends every connection, also later ones, when its requests are over. It does not wait.
func (s *Server) Drain() { s.draining.fire() }

// Conn is a connection after its handshake: a *tls.Conn.
type Conn interface {
	net.Conn
	ConnectionState() tls.ConnectionState
	CloseWrite() error
}

// Heads counts the memory of a connection's incomplete header block.
type Heads interface {
	// HeadGrows is called before n more bytes are kept.
	HeadGrows(n int)
	// HeadEnded says that no bytes are kept any longer.
	HeadEnded()
}

// discardLog discards net/http's log lines about clients, with which anyone could flood the log.
var discardLog = log.New(io.Discard, "", 0)

// Serve returns when the connection is over or ctx has ended; the caller closes it then.
// The requests' contexts have the values of ctx. The error says which limit the client
// has exceeded, if any.
func (s *Server) Serve(ctx context.Context, nc Conn, heads Heads) error {
	c := newConn(ctx, &s.options, nc, heads)
	defer c.end()
	frameGuard.Go(c.writeQueued, func() { c.abort(nil) })
	// One server for each connection, as only a whole server can be shut down.
	httpServer := &http.Server{
		Handler:             c,
		BaseContext:         func(net.Listener) context.Context { return c.ctx },
		Protocols:           new(http.Protocols),
		MaxHeaderBytes:      s.options.MaxHeaderBytes,
		MaxHeaderValueCount: maxFields,
		ReadHeaderTimeout:   -1,          // see conn.headerTimer
		WriteTimeout:        refusalTime, // for the refusals of net/http itself
		ErrorLog:            discardLog,
		HTTP2: &http.HTTP2Config{
			MaxConcurrentStreams: maxStreams, MaxReadFrameSize: maxFrame,
			MaxReceiveBufferPerStream: streamWindow, MaxReceiveBufferPerConnection: connWindow,
		},
		DisableGeneralOptionsHandler: true,
	}
	httpServer.Protocols.SetUnencryptedHTTP2(true) // TLS is below c
	_ = httpServer.Serve(listen.Single(c))         // always fails on its second Accept
	c.run(s.draining, httpServer)
	if why, ok := errors.AsType[violation](context.Cause(c.ctx)); ok {
		if why != errNotReading {
			c.stopWriting()
		}
		return why
	}
	c.linger()
	return nil
}
