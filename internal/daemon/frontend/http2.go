package frontend

import (
	"context"
	"crypto/tls"
	"net/http"
	"strings"

	"go.uber.org/zap"

	"github.com/kuberelay/kuberelay/internal/net/connlimit"
)

// serveHTTP2 serves a connection that has negotiated HTTP/2, until it is over.
func (l *Listener) serveHTTP2(ctx context.Context, c *tls.Conn) {
	streams := connlimit.Multiplex(ctx)
	if streams == nil {
		return
	}
	if err := l.http2.Serve(ctx, c, streams); err != nil { // anyone can cause that
		l.log.Debug("closing an HTTP/2 connection", zap.Stringer("peer", c.RemoteAddr()), zap.Error(err))
	}
}

// mayBeWatch is the guess by which proxy.Handler keeps the stack of a request's goroutine small.
func mayBeWatch(r *http.Request) bool { return strings.Contains(r.URL.RawQuery, "watch=") }

// withHTTP2 returns TLS settings that prefer HTTP/2. A client that wants to upgrade its
// connection does not offer it.
func withHTTP2(c *tls.Config) *tls.Config {
	c = c.Clone()
	c.NextProtos = append([]string{"h2"}, c.NextProtos...)
	return c
}
