package h1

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
	// there is none, and ALPN offers http/1.1 alone.
	TLS *tls.Config
	// Dial opens the connection below TLS. Default: NewDialer. See ProxyDial
	// for the ways through a proxy.
	Dial func(ctx context.Context, network, addr string) (net.Conn, error)
	// DialTimeout bounds Dial if there is something better to try. Default 2 s.
	DialTimeout time.Duration
	// MaxDials bounds the connections that are being made, TLS included. Further requests
	// share the newest attempt. Default: no bound.
	MaxDials int
	// Spare takes the requests for which no connection can be had in time. It may be nil.
	Spare Spare
	// Vouch is asked before a [Request.Write] is sent. It may be nil.
	Vouch VouchFunc
	// TurnedAway is called, without a lock held, when the upstream has not accepted a connection.
	// It may be nil.
	TurnedAway func()
	// HandshakeTimeout bounds the TLS handshake if there is something better to try. Default 3 s.
	HandshakeTimeout time.Duration
	// Evidence decides how long to wait for a silent upstream. Default: [silence.Impatient].
	Evidence silence.Source
	// HeaderTimeout bounds the wait for a response's head, counted from
	// the end of the request, and each write's stall. Default 65 s;
	// negative: none. Request.HeaderTimeout overrides it.
	HeaderTimeout time.Duration
	// IdleTimeout is how long a connection waits in the pool. Default 30 s.
	IdleTimeout time.Duration
	// MaxIdle bounds the pool. Default 256; negative: keep none.
	MaxIdle int
	// MaxHeaderBytes bounds a response's head, interim responses included.
	// Default 1 MiB.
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
	if o.Evidence == nil {
		o.Evidence = silence.Impatient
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
