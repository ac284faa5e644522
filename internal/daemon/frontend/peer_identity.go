package frontend

import (
	"context"
	"crypto/tls"
	"net"
	"net/http"
	"sync/atomic"

	"github.com/kuberelay/kuberelay/auth/identify"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/net/connlimit"
	"github.com/kuberelay/kuberelay/internal/net/listen"
	"github.com/kuberelay/kuberelay/internal/net/peercred"
)

// connection is what is known of a connection from its start to its end.
type connection struct {
	peer      identify.Peer
	authority authority                // that the handshake has asked for
	verified  atomic.Pointer[verified] // nil until a request has a client certificate
}

type connectionKey struct{}

// connected finds out who is at the other end, once for each connection.
func (l *Listener) connected(ctx context.Context, c net.Conn) (known context.Context) {
	if !lookingUpPeer.Do(func() { known = l.identified(ctx, c) }) {
		_ = c.Close() // never serve a peer that could not be looked up
		return ctx
	}
	return known
}

func (l *Listener) identified(ctx context.Context, c net.Conn) context.Context {
	if l.Config().Mode != config.Shared {
		return l.limiter.Enter(ctx, c, connlimit.Host(c.RemoteAddr()))
	}
	p := peercred.Of(c)
	if connlimit.Proxied(c) { // the socket's user is the load balancer's
		p = peercred.Peer{Why: "the connection comes through a load balancer", Loopback: listen.Loopback(c.RemoteAddr())}
	}
	if p.Known {
		ctx = l.limiter.Enter(ctx, c, connlimit.User(p.UID))
	} else {
		ctx = l.limiter.Enter(ctx, c, connlimit.Host(c.RemoteAddr()))
	}
	known := &connection{peer: identify.Peer{
		UID: p.UID, UIDKnown: p.Known, Why: p.Why, Unix: p.Unix,
		// Between two addresses of this host, the user is not known. A token that is
		// bound to a user must not pass there.
		Loopback:    p.Loopback || !p.Unix && l.host.has(c.RemoteAddr()),
		Revocations: &l.revocations,
	}}
	if secure, ok := c.(*tls.Conn); ok {
		if m, ok := secure.NetConn().(*askingConn); ok {
			known.authority = m.authority
		}
	}
	return context.WithValue(ctx, connectionKey{}, known)
}

// PeerOf is what is known of a request's connection. One that was accepted in single
// mode was never looked up: it counts as loopback, with an unknown user.
func PeerOf(r *http.Request) *identify.Peer {
	if known, ok := r.Context().Value(connectionKey{}).(*connection); ok {
		return &known.peer
	}
	return &identify.Peer{Loopback: true, Why: "the connection was accepted while the listener's mode was single"}
}

// askingConn is a connection below TLS that remembers for which authority's certificates it asks.
type askingConn struct {
	net.Conn
	authority authority
}

// NetConn returns the connection itself.
func (m *askingConn) NetConn() net.Conn { return m.Conn }

// prepare puts an accepted connection below TLS, if that is configured, with the
// current certificate.
func (l *Listener) prepare(c net.Conn) net.Conn {
	s := l.service.Load()
	if s.Certificates == nil {
		return c
	}
	current := s.Certificates.current.Load()
	settings := current.config
	if s.Config.HTTP2 {
		settings = withHTTP2(settings)
	}
	return tls.Server(&askingConn{c, current.authority}, settings)
}
