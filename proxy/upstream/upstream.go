package upstream

import (
	"context"
	"crypto/tls"
	"net"
	"net/url"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kuberelay/kuberelay/auth"
	"github.com/kuberelay/kuberelay/internal/http/httpclient"
	"github.com/kuberelay/kuberelay/internal/net/silence"
)

// Options say how one API server is reached.
type Options struct {
	// Cluster is the name of the server's cluster.
	Cluster string
	// ID names the upstream in logs, metrics and the balancer: host:port.
	ID string
	// URL is the server's base URL.
	URL *url.URL
	// Address is the host:port to connect to, if the URL's host has several addresses. If Address
	// is empty, the URL's host is used.
	Address string
	// Origin identifies the cluster's data, as far as kuberelay can tell. Resource versions are
	// comparable only between upstreams of the same origin.
	Origin string
	// Generation is the generation of the connection parameters. Only a lease with the same
	// [auth.Lease.EndpointGeneration] is sent over the cluster's own connections.
	Generation uint64
	// TLS is the client configuration, with the server name and the client certificate of the
	// cluster's own credential. It is nil for an http:// server.
	TLS *tls.Config
	// Dial opens TCP connections, through a proxy where one is configured.
	// Required.
	Dial func(ctx context.Context, network, address string) (net.Conn, error)
	// VerifyConn verifies the cluster identity of a connection, given its address and the time when it was opened.
	// A write or an upgrade uses the connection only if VerifyConn returns nil. VerifyConn may block. A nil VerifyConn
	// allows every connection.
	VerifyConn func(ctx context.Context, remote net.Addr, opened time.Time) error
	// MaxDials limits how many HTTP/1.1 connections are being opened at the same time. Zero means
	// no limit.
	MaxDials int
	// HealthData is what the health checks know about the server. It decides how long requests wait while the
	// server is unresponsive. If it is nil, the server is assumed to have an alternative.
	HealthData silence.Source
}

// Upstream is one API server and the connections to it. It keeps separate connections for the
// cluster's own credential, for credentials without a client certificate, and for each client
// certificate.
type Upstream struct {
	Cluster string
	ID      string
	URL     *url.URL

	// Generation is [Options.Generation].
	Generation uint64
	// Origin is [Options.Origin].
	Origin string
	// Path is the path of URL, escaped and without a trailing slash.
	Path string
	// Silence says whether a late read is worth a new connection.
	Silence silence.Reads

	failed  atomic.Pointer[string] // the client whose request failed last
	witness atomic.Pointer[func()] // ends the wait of the witness, if there is one; see [Upstream.Testify]
	closing sync.Once
	closed  chan struct{}

	reconnects chan struct{} // a semaphore for [Upstream.Reconnect]
	turns      clientTurns

	own           *Connections // with the client certificate of the cluster's own credential, if it has one
	plain         *Connections // without a client certificate
	byCertificate byCertificate
	open          func(*tls.Certificate) *Connections
}

// New returns an upstream without connections: requests open them.
func New(o Options) *Upstream {
	if o.Address == "" {
		o.Address = HostPort(o.URL)
	}
	if o.TLS != nil && o.TLS.ServerName == "" {
		o.TLS = o.TLS.Clone()
		o.TLS.ServerName = o.URL.Hostname()
	}
	u := &Upstream{
		Cluster:    o.Cluster,
		ID:         o.ID,
		URL:        o.URL,
		Generation: o.Generation,
		Origin:     o.Origin,
		Path:       strings.TrimRight(o.URL.EscapedPath(), "/"),
		closed:     make(chan struct{}),
		reconnects: make(chan struct{}, maxReconnects),
		turns:      clientTurns{byClient: map[string]*clientTurn{}},
	}
	if o.HealthData == nil {
		o.HealthData = func() silence.HealthData { return silence.HealthData{Alternative: true} }
	}
	u.open = func(c *tls.Certificate) *Connections { return u.newConnections(&o, withCertificate(o.TLS, c)) }
	u.own = u.newConnections(&o, o.TLS)
	u.plain = u.open(nil)
	return u
}

// withCertificate returns a copy of base with the given client certificate in place of its own. It
// returns nil if base is nil, as it is for an http:// server.
func withCertificate(base *tls.Config, certificate *tls.Certificate) *tls.Config {
	if base == nil {
		return nil
	}
	t := base.Clone()
	t.Certificates = nil
	t.GetClientCertificate = nil
	if certificate != nil {
		// Use the callback, because crypto/tls does not send Certificates to a server whose list of accepted
		// CAs lacks the issuer.
		t.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return certificate, nil }
	}
	return t
}

// Own returns the connections of the cluster's own credential.
func (u *Upstream) Own() *Connections { return u.own }

// For returns the connections for a lease of a configured credential.
func (u *Upstream) For(l *auth.Lease) *Connections {
	if l.TLSIdentity().IsZero() {
		return u.plain
	}
	return u.byCertificate.of(l, u.open)
}

// FailedAgain records that a client's request has failed at this upstream, and reports whether the
// previous failure was the same client's.
func (u *Upstream) FailedAgain(client *string) bool {
	last := u.failed.Swap(client)
	return last != nil && *last == *client
}

// FailedLast reports whether the last failure that [Upstream.FailedAgain] noted was the client's.
func (u *Upstream) FailedLast(client string) bool {
	last := u.failed.Load()
	return last != nil && *last == client
}

// Testify makes the caller the upstream's witness, and returns false if there is one already. The witness is
// the one attempt that keeps waiting for a late response, to find out whether the server responds at all.
// Calling end must end that wait.
func (u *Upstream) Testify(end func()) bool { return u.witness.CompareAndSwap(nil, &end) }

// Rest gives up the role of the witness, so that another attempt can take it.
func (u *Upstream) Rest() { u.witness.Store(nil) }

// Dismiss ends the wait of the witness, when it is known that the server does not respond.
func (u *Upstream) Dismiss() {
	if end := u.witness.Load(); end != nil {
		(*end)()
	}
}

// Closed returns a channel that [Upstream.Close] closes.
func (u *Upstream) Closed() <-chan struct{} { return u.closed }

// each calls do with every set of connections. [byCertificate.each] explains closing.
func (u *Upstream) each(closing bool, do func(*httpclient.Transport)) {
	do(u.own.transport)
	do(u.plain.transport)
	u.byCertificate.each(closing, do)
}

// Connected reports whether a connection is open that a further request could use.
func (u *Upstream) Connected() (open bool) {
	u.each(false, func(t *httpclient.Transport) { open = open || t.Connected() })
	return open
}

// ReceivedSince reports whether an HTTP/2 connection has received anything after a time. If not, the server
// gets a ping, so that a later call can tell.
func (u *Upstream) ReceivedSince(since time.Time) (received bool) {
	u.each(false, func(t *httpclient.Transport) { received = received || t.Ping(since) })
	return received
}

// Finishing reports whether the server has sent a GOAWAY frame, and has yet to finish a request that it
// accepted before. Watches and followed logs do not count.
func (u *Upstream) Finishing() (finishing bool) {
	u.each(false, func(t *httpclient.Transport) { finishing = finishing || t.Finishing() })
	return finishing
}

// CloseIdle closes the connections that carry no request.
func (u *Upstream) CloseIdle() { u.each(false, (*httpclient.Transport).CloseIdle) }

// CloseUnpinged closes the idle HTTP/1.1 connections, which cannot be pinged. The HTTP/2 connections take
// no request until they have responded to a ping.
func (u *Upstream) CloseUnpinged() { u.each(false, (*httpclient.Transport).Revalidate) }

// CloseConnections ends all requests, and closes their connections. Only watches and followed logs on
// HTTP/2 connections are ended through their own contexts, and no later request joins them.
func (u *Upstream) CloseConnections() { u.each(false, (*httpclient.Transport).CloseConnections) }

// CloseAt closes the connections that the server's name has led to an address, given as IP:port.
func (u *Upstream) CloseAt(address string) {
	u.each(false, func(t *httpclient.Transport) { t.CloseAt(address) })
}

// Close retires the upstream. Requests in flight may finish.
func (u *Upstream) Close() {
	u.closing.Do(func() { close(u.closed) })
	u.each(true, (*httpclient.Transport).Close)
}

// HostPort returns the URL's host with its port, or with the scheme's own if it
// has none: 80 for http, else 443.
func HostPort(u *url.URL) string {
	port := u.Port()
	if port == "" {
		port = "443"
		if u.Scheme == "http" {
			port = "80"
		}
	}
	return net.JoinHostPort(u.Hostname(), port)
}
