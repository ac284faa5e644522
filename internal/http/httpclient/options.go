package httpclient

import (
	"context"
	"crypto/tls"
	"net"
	"time"

	"github.com/kuberelay/kuberelay/internal/net/silence"
)

// Defaults of Options. IdleTimeout is the time after which client-go pings a quiet connection, so
// a load balancer that leaves kubectl's connection open leaves these open too. It also stays well
// below the 90 s after which a kube-apiserver closes idle connections, so the race between its
// close and our next request is rare (golang/go#22158).
const (
	DefaultDialTimeout      = silence.QuickDial
	DefaultHandshakeTimeout = silence.QuickHandshake
	DefaultHeaderTimeout    = 65 * time.Second // above the API server's --request-timeout of 60 s
	DefaultIdleTimeout      = 30 * time.Second
	DefaultMaxIdle          = 256
	DefaultMaxHeaderBytes   = 1 << 20
)

// Options describe one upstream and how to reach it. A zero duration or
// number means its default.
type Options struct {
	// Address is the upstream's host:port. IPv6 hosts in brackets.
	Address string
	// TLS is the client configuration; nil means plain TCP. It is cloned.
	// ServerName defaults to Address's host, a session cache is added when
	// there is none, and NextProtos is replaced.
	TLS *tls.Config
	// Dial opens the connection below TLS. Default: NewDialer. See ProxyDial
	// for the ways through a proxy.
	Dial func(ctx context.Context, network, addr string) (net.Conn, error)
	// DialTimeout bounds Dial if the request has an alternative. Default 2 s.
	DialTimeout time.Duration
	// MaxDials bounds the connections that are being made, TLS included. Further requests
	// share the newest attempt. Default: no bound.
	MaxDials int
	// HTTP2 enables HTTP/2 for watches and for requests that are [Request.Shareable]. It needs TLS.
	HTTP2 bool
	// VerifyWrite checks whether a [Request.Write] may use a connection, given its address and the time when
	// it was opened. It may block. If VerifyWrite is nil, writes may use every connection.
	VerifyWrite func(ctx context.Context, remote net.Addr, opened time.Time) error
	// OnRefused is called, without a lock held, when the upstream has refused a connection. It may be nil.
	OnRefused func()
	// OnLost is [h2client.Transport.OnLost].
	OnLost func()
	// HandshakeTimeout bounds the TLS handshake if the request has an alternative. Default 3 s.
	HandshakeTimeout time.Duration
	// HealthData decides how long to wait for an unresponsive upstream. Default: [silence.FailFast].
	HealthData silence.Source
	// HeaderTimeout bounds the wait for a response's headers, counted from the end of the request, and each
	// write's stall. Default 65 s; negative: none. Request.HeaderTimeout overrides it.
	HeaderTimeout time.Duration
	// IdleTimeout is how long a connection waits in the pool. Default 30 s.
	IdleTimeout time.Duration
	// MaxIdle bounds the pool. Default 256; negative: keep none.
	MaxIdle int
	// MaxHeaderBytes bounds the response headers, including those of 1xx responses. Default 1 MiB.
	MaxHeaderBytes int
}

func (o Options) withDefaults() Options {
	setDuration := func(d *time.Duration, def time.Duration) {
		if *d == 0 {
			*d = def
		}
	}
	setDuration(&o.DialTimeout, DefaultDialTimeout)
	setDuration(&o.HandshakeTimeout, DefaultHandshakeTimeout)
	setDuration(&o.HeaderTimeout, DefaultHeaderTimeout)
	setDuration(&o.IdleTimeout, DefaultIdleTimeout)
	if o.MaxIdle == 0 {
		o.MaxIdle = DefaultMaxIdle
	}
	if o.MaxHeaderBytes <= 0 {
		o.MaxHeaderBytes = DefaultMaxHeaderBytes
	}
	if o.HealthData == nil {
		o.HealthData = silence.FailFast
	}
	if o.OnRefused == nil {
		o.OnRefused = func() {}
	}
	if o.Dial == nil {
		o.Dial = NewDialer().DialContext
	}
	if o.TLS != nil {
		o.TLS = o.TLS.Clone()
		o.TLS.NextProtos = []string{"http/1.1"}
		if o.TLS.ClientSessionCache == nil {
			o.TLS.ClientSessionCache = tls.NewLRUClientSessionCache(0)
		}
		if o.TLS.ServerName == "" {
			if host, _, err := net.SplitHostPort(o.Address); err == nil {
				o.TLS.ServerName = host
			}
		}
	}
	return o
}
