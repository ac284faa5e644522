package upstream

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"net/http"
	"os"
	"sync/atomic"
	"time"

	"github.com/kuberelay/kuberelay/internal/http/h1"
	"github.com/kuberelay/kuberelay/internal/http/h2client"
	"github.com/kuberelay/kuberelay/internal/net/rawio"
	"github.com/kuberelay/kuberelay/internal/net/silence"
)

// Watch sends the request of a watch, a GET without a body. Where the server speaks
// HTTP/2, the response's body is an [*h2client.Body].
func (c *Connections) Watch(ctx context.Context, r *h1.Request) (*http.Response, error) {
	if !c.connector.offersHTTP2() {
		return c.http1.Do(ctx, r)
	}
	resp, err := c.http2.Get(ctx, &h2client.Request{Target: r.Target, Host: r.Host, Header: r.Header, Interim: r.Interim})
	switch {
	case errors.Is(err, errNoHTTP2):
		return c.http1.Do(ctx, r)
	case errors.Is(err, h2client.ErrRequest):
		return nil, c.connector.unsent(h1.PhaseRequest, err)
	case errors.Is(err, h2client.ErrRefused):
		return nil, c.connector.unsent(h1.PhaseWrite, err)
	}
	return resp, err
}

// connector opens the connections of the HTTP/2 transport, with the same limits and errors as
// package h1 uses.
type connector struct {
	address  string
	dial     h1.DialFunc
	tls      *tls.Config // nil for an http:// server
	evidence silence.Source

	declined atomic.Pointer[time.Time] // when the server last chose HTTP/1.1
}

func newConnector(o *Options, tlsConfig *tls.Config) *connector {
	c := &connector{address: o.Address, dial: o.Dial, tls: tlsConfig.Clone(), evidence: o.Evidence}
	if c.tls != nil {
		c.tls.NextProtos = []string{"h2", "http/1.1"}
	}
	return c
}

// offerAgain is how long HTTP/2 is not offered to a server that has declined it, because each offer
// costs a handshake.
const offerAgain = time.Minute

var errNoHTTP2 = errors.New("the server does not speak HTTP/2")

// offersHTTP2 reports whether to offer HTTP/2. It obeys client-go's variable DISABLE_HTTP2, which
// users set behind proxies that break HTTP/2.
func (c *connector) offersHTTP2() bool {
	declined := c.declined.Load()
	return c.tls != nil && os.Getenv("DISABLE_HTTP2") == "" && (declined == nil || time.Since(*declined) >= offerAgain)
}

// connect opens a TLS connection on which the server has chosen HTTP/2.
func (c *connector) connect(ctx context.Context) (net.Conn, error) {
	dialing, cancel := context.WithTimeout(ctx, h1.DefaultDialTimeout)
	defer cancel()
	conn, err := c.dial(dialing, "tcp", c.address)
	if err != nil {
		return nil, c.unsent(h1.PhaseDial, err)
	}
	secure := tls.Client(&socket{conn, rawio.Of(conn)}, c.tls)
	if err := c.evidence.Handshake(ctx, secure, silence.QuickHandshake); err != nil {
		conn.Close()
		return nil, c.unsent(h1.PhaseHandshake, err)
	}
	if secure.ConnectionState().NegotiatedProtocol != "h2" {
		conn.Close()
		c.declined.Store(new(time.Now()))
		return nil, errNoHTTP2
	}
	return secure, nil
}

// unsent returns the error for a request that the server has not processed at all.
func (c *connector) unsent(phase h1.Phase, err error) error {
	return &h1.Error{Phase: phase, Addr: c.address, Err: err}
}

// socket is a connection that is read through package rawio, which makes reads cheaper. That
// matters because each event costs one read.
type socket struct {
	net.Conn
	in io.Reader
}

func (s *socket) Read(p []byte) (int, error) { return s.in.Read(p) }
