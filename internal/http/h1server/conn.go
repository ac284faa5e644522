package h1server

import (
	"context"
	"crypto/tls"
	"errors"
	"net"
	"net/http"
	"sync/atomic"
	"time"

	"github.com/kuberelay/kuberelay/internal/http/h1wire"
	"github.com/kuberelay/kuberelay/internal/run/batch"
	"github.com/kuberelay/kuberelay/internal/run/cancelable"
	"github.com/kuberelay/kuberelay/internal/run/guard"
)

// The states of a client's connection, as far as Shutdown needs them.
const (
	readingHeaders   int32 = iota // new, or with the beginning of a header block
	handshaking                   // in its TLS handshake
	active                        // with a request
	idle                          // between two requests
	closedByShutdown              // Shutdown has closed it
)

// serverConn is a client's connection. One goroutine at a time serves it, and none while its response is
// detached.
type serverConn struct {
	server *Server
	nc     net.Conn // includes TLS
	ctx    context.Context
	cancel context.CancelCauseFunc
	remote string
	tls    *tls.ConnectionState // nil: without TLS
	state  atomic.Int32

	// closeEndsResponse is true while a response without a length is sent in HTTP/1.0. The client would take a
	// normal close for its end.
	closeEndsResponse atomic.Bool

	in      inbound
	rd      h1wire.Reader // buffers the field in
	request http.Request
	writer  responseWriter
}

func newServerConn(ctx context.Context, s *Server, nc net.Conn) *serverConn {
	c := &serverConn{server: s, nc: nc}
	c.ctx, c.cancel = cancelable.WithCause(ctx)
	if remote := nc.RemoteAddr(); remote != nil {
		c.remote = remote.String()
	}
	c.in.conn = nc
	c.in.cancel = c.cancel
	c.rd.Source = &c.in
	c.writer.c = c
	return c
}

var serveGuard = guard.At("connection's requests")

// spawn serves the connection on a new goroutine: it calls first and, if first reports true, serves one
// request after the other. A panic closes the connection, so that the client does not take a partial response
// for a complete one.
func (c *serverConn) spawn(first func(*serverConn) bool) {
	returned := false
	serveGuard.Go(func() {
		defer guard.Aborted()
		for more := first(c); more; {
			more = c.serveRequest()
		}
		returned = true
	}, func() {
		if !returned {
			c.abort()
		}
	})
}

// open prepares a new connection, and reports whether requests can be read.
func (c *serverConn) open() bool {
	if secure, ok := c.nc.(*tls.Conn); ok && !c.handshake(secure) {
		c.close()
		return false
	}
	c.in.secure = c.tls != nil
	c.in.poll(&c.server.hangups)
	c.in.setDeadline(time.Now().Add(c.server.HeadTimeout))
	return true
}

// serveRequest reads a request and calls the handler. It reports whether this goroutine has to serve another
// one.
func (c *serverConn) serveRequest() (more bool) {
	r := &c.request
	w := &c.writer
	head, err := c.readHeaders()
	if err == nil {
		err = parseRequest(c.ctx, r, head)
	}
	if refused, ok := errors.AsType[refusal](err); ok {
		c.refuse(refused)
		return false
	}
	if err != nil || c.state.Swap(active) == closedByShutdown {
		c.close()
		return false
	}
	c.rd.Shrink()
	r.RemoteAddr = c.remote
	r.TLS = c.tls
	w.begin(r)
	if r.ContentLength == 0 {
		c.in.watchDisconnect()
	} else {
		w.body = newRequestBody(c, r)
		r.Body = w.body
	}
	c.server.Handler.ServeHTTP(w, r)
	return w.release() && c.endRequest()
}

// endRequest completes the response, and reports whether another request may follow.
func (c *serverConn) endRequest() (more bool) {
	w := &c.writer
	if w.err == http.ErrHijacked {
		w.ended(true)
		c.cancel(nil)
		return false
	}
	w.complete()
	if w.body.pending() && !w.last {
		until := time.Now().Add(discardTimeout)
		_ = w.SetWriteDeadline(until) // fails on a closed connection, as the write does
		w.last = w.flush() != nil || !w.body.discard(until)
	}
	w.body.stop()
	c.in.stopWatching()
	w.ended(w.last) // before the flush, which a slow client can block indefinitely
	batch.Yield()
	if w.flush() != nil {
		c.abort()
		return false
	}
	if w.http10 {
		c.closeEndsResponse.Store(false)
	}
	switch {
	case !w.last && c.ctx.Err() == nil:
		w.reset()
		c.request = http.Request{Header: clearForReuse(c.request.Header)}
		c.in.idleFor(c.server.IdleTimeout)
		c.state.Store(idle)
		return true
	case w.body.pending() || c.rd.Buffered() > 0 || c.in.sentMore() || c.socketReadable():
		c.linger()
	default:
		c.close()
	}
	return false
}

// clearForReuse empties a header map for the next request. It returns nil if the map is too large to keep.
func clearForReuse(h http.Header) http.Header {
	if len(h) > h1wire.MaxKeptFields {
		return nil
	}
	clear(h)
	return h
}
