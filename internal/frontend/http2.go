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
	if err := l.http2.Serve(ctx, c, streams); err != nil { // debug level, since any client can cause this
		l.log.Debug("closing an HTTP/2 connection", zap.Stringer("peer", c.RemoteAddr()), zap.Error(err))
	}
}

// mayBeWatch guesses from the query whether a request is a watch. proxy.Handler uses the same guess to keep
// the stack of the request's goroutine small.
func mayBeWatch(r *http.Request) bool { return strings.Contains(r.URL.RawQuery, "watch=") }

// withHTTP2 returns TLS settings that prefer HTTP/2. Upgrades still work, because a client that wants to
// upgrade its connection does not offer HTTP/2.
func withHTTP2(c *tls.Config) *tls.Config {
	c = c.Clone()
	c.NextProtos = append([]string{"h2"}, c.NextProtos...)
	return c
}
