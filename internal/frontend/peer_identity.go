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

// connection holds the per-connection state for client authentication.
type connection struct {
	peer     identify.Peer
	caDigest caDigest                 // the client CAs that the handshake advertised
	verified atomic.Pointer[verified] // nil until a request has a client certificate
}

type connectionKey struct{}

// connected finds out who is at the other end, once for each connection.
func (l *Listener) connected(ctx context.Context, c net.Conn) (known context.Context) {
	if !peerLookupGuard.Do(func() { known = l.identified(ctx, c) }) {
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
	loopback := p.Loopback
	if !loopback && !p.Unix {
		// A connection between two of this host's addresses counts as loopback. Its user is unknown, so a
		// token that is bound to a user must not be accepted on it.
		loopback = l.host.has(c.RemoteAddr())
	}
	known := &connection{peer: identify.Peer{
		UID: p.UID, UIDKnown: p.Known, Why: p.Why, Unix: p.Unix,
		Loopback:    loopback,
		Revocations: &l.revocations,
	}}
	if secure, ok := c.(*tls.Conn); ok {
		if m, ok := secure.NetConn().(*clientCAConn); ok {
			known.caDigest = m.caDigest
		}
	}
	return context.WithValue(ctx, connectionKey{}, known)
}

// PeerOf returns the peer of a request's connection. A connection that was accepted in single mode was
// never looked up: it counts as loopback, with an unknown user.
func PeerOf(r *http.Request) *identify.Peer {
	if known, ok := r.Context().Value(connectionKey{}).(*connection); ok {
		return &known.peer
	}
	return &identify.Peer{Loopback: true, Why: "the connection was accepted while the listener's mode was single"}
}

// clientCAConn is the connection underneath TLS. It records which client CAs the handshake advertises.
type clientCAConn struct {
	net.Conn
	caDigest caDigest
}

// Connection limits and the lookup of the peer's user find the socket through this method.
var _ interface{ NetConn() net.Conn } = (*clientCAConn)(nil)

// NetConn returns the underlying connection.
func (m *clientCAConn) NetConn() net.Conn { return m.Conn }

// prepare wraps an accepted connection in TLS with the current certificate, if TLS is configured.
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
	return tls.Server(&clientCAConn{c, current.caDigest}, settings)
}
