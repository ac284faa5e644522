package upstream

import (
	"context"
	"crypto/tls"
	"net"
	"net/url"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/kuberelay/kuberelay/auth"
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
	// Address is the host:port to connect to, if it is one of several that the URL's host
	// stands for; "": the URL's own.
	Address string
	// Origin stands for the cluster's data, as far as it is known: resource versions
	// mean something only at upstreams of the same origin.
	Origin string
	// Generation is that of the connection parameters. Only a lease of the same
	// [auth.Lease.EndpointGeneration] is sent over the cluster's own connections.
	Generation uint64
	// TLS is the client configuration, with the server name and the client
	// certificate of the cluster's own credential; nil for an http:// server.
	TLS *tls.Config
	// Dial opens TCP connections, through a proxy where one is configured.
	// Required.
	Dial func(ctx context.Context, network, address string) (net.Conn, error)
	// MaxDials bounds the HTTP/1.1 connections that are being made at a time; 0: no bound.
	MaxDials int
	// Evidence is what the health checks know about the server. It decides how long requests
	// wait while the server is silent. If it is nil, [Upstream.SetPatient] decides.
	Evidence silence.Source
}

// Upstream is one API server and the connections to it. Those of the cluster's
// own credential, of credentials without a client certificate, and of each
// client certificate are apart from each other.
type Upstream struct {
	Cluster string
	ID      string
	URL     *url.URL

	// Generation is [Options.Generation].
	Generation uint64
	// Origin is [Options.Origin].
	Origin string
	// Path is that of URL, escaped and without a trailing slash.
	Path string
	// Silence says whether a late read is worth a new connection.
	Silence Silence

	failed  atomic.Pointer[string] // the client whose request failed last
	patient atomic.Bool
	witness atomic.Pointer[func()] // nil: there is none
	closing sync.Once
	closed  chan struct{}

	reconnects chan struct{} // has an element for each [Upstream.Reconnect]

	own       *Connections // with the client certificate of the cluster's own credential, if it has one
	plain     *Connections // without a client certificate
	certified certified
	open      func(*tls.Certificate) *Connections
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
	}
	if o.Evidence == nil {
		o.Evidence = func() silence.Evidence { return silence.Evidence{Alternative: !u.patient.Load()} }
	}
	u.open = func(c *tls.Certificate) *Connections {
		return newConnections(&o, withCertificate(o.TLS, c))
	}
	u.own, u.plain = newConnections(&o, o.TLS), u.open(nil)
	return u
}

// SetPatient gives TLS handshakes 10 s instead of 3 s, for a server that has no alternative.
// It has no effect if there is [Options.Evidence].
func (u *Upstream) SetPatient(on bool) { u.patient.Store(on) }

// withCertificate is base with the given client certificate in place of its
// own. Without base, for an http:// server, there is nothing to present it to.
func withCertificate(base *tls.Config, certificate *tls.Certificate) *tls.Config {
	if base == nil {
		return nil
	}
	t := base.Clone()
	t.Certificates, t.GetClientCertificate = nil, nil
	if certificate != nil {
		// A callback: Certificates would be withheld from a server whose list
		// of accepted authorities does not name the issuer.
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
	return u.certified.of(l, u.open)
}

// FailedAgain notes whose request has failed here, and reports whether the last
// failure was the same client's.
func (u *Upstream) FailedAgain(client *string) bool {
	last := u.failed.Swap(client)
	return last != nil && *last == *client
}

// FailedLast reports whether the last failure that [Upstream.FailedAgain] noted was the client's.
func (u *Upstream) FailedLast(client string) bool {
	last := u.failed.Load()
	return last != nil && *last == client
}

// Testify reports whether the caller is the witness: the one who waits on for an answer
// that is late, to see whether the server answers at all. end ends that wait.
func (u *Upstream) Testify(end func()) bool { return u.witness.CompareAndSwap(nil, &end) }

// Rest lets another one be the witness.
func (u *Upstream) Rest() { u.witness.Store(nil) }

// Dismiss ends the wait of the witness, when it is known that the server does not answer.
func (u *Upstream) Dismiss() {
	if end := u.witness.Load(); end != nil {
		(*end)()
	}
}

// maxReconnects is the most that a server which is just slow gets to do besides.
const maxReconnects = 1

// Reconnect waits for the turn to send a read again over a new connection. It returns false
// if the read is answered first.
func (u *Upstream) Reconnect(answered <-chan struct{}) (release func(), ok bool) {
	select {
	case u.reconnects <- struct{}{}:
		return func() { <-u.reconnects }, true
	case <-answered:
		return nil, false
	}
}

// Closed is closed by [Upstream.Close].
func (u *Upstream) Closed() <-chan struct{} { return u.closed }

// each calls do with every set of connections; for closing see certified.each.
func (u *Upstream) each(closing bool, do func(*Connections)) {
	do(u.own)
	do(u.plain)
	u.certified.each(closing, do)
}

// CloseIdle closes the connections that carry no request.
func (u *Upstream) CloseIdle() { u.each(false, (*Connections).closeIdle) }

// CloseConnections cuts all HTTP/1.1 connections and those of HTTP/2 that
// carry nothing; the requests that
// those carry are ended by way of their own contexts.
func (u *Upstream) CloseConnections() { u.each(false, (*Connections).closeConnections) }

// Close retires the upstream: what is in flight goes on to its end.
func (u *Upstream) Close() {
	u.closing.Do(func() { close(u.closed) })
	u.each(true, (*Connections).close)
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
