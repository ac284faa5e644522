package health

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"net/http"
	"net/http/httptrace"
	"net/url"
	"strings"
	"sync/atomic"
	"time"

	"github.com/kuberelay/kuberelay/internal/run/guard"
)

const (
	maxProbeHeader = 64 << 10
	// The API server closes idle connections after 90s.
	probeIdleTimeout = 45 * time.Second
	// tunnelTimeout bounds a handshake through an egress proxy, which alone
	// http.Transport continues after the probe's end.
	tunnelTimeout = 5 * time.Second
)

// transport is what is kept for one target between probes.
type transport struct {
	*http.Transport
	source *tls.Config // the configuration that it was built from
}

func (p *HTTPProber) newTransport(source *tls.Config, address string) *transport {
	config := &tls.Config{}
	if source != nil {
		config = source.Clone()
	}
	// A resumed session would not show the server's current certificate.
	config.ClientSessionCache = nil
	config.NextProtos = []string{"http/1.1"}

	protocols := new(http.Protocols)
	protocols.SetHTTP1(true)
	return &transport{source: source, Transport: &http.Transport{
		Protocols:              protocols,
		Proxy:                  p.options.Proxy,
		TLSClientConfig:        config,
		DisableCompression:     true,
		IdleConnTimeout:        probeIdleTimeout,
		TLSHandshakeTimeout:    tunnelTimeout,
		MaxIdleConnsPerHost:    1,
		MaxResponseHeaderBytes: maxProbeHeader,
		DialContext: recoveringDial(func(ctx context.Context, network, addr string) (net.Conn, error) {
			ctx, ph := probeContext(ctx)
			ph.enter(phaseDial)
			conn, err := p.options.Dial(ctx, network, cmp.Or(address, addr))
			if err == nil {
				ph.enter(phaseTunnel) // or, for plain http, phaseAnswer at once
			}
			return conn, err
		}),
		DialTLSContext: recoveringDial(func(ctx context.Context, network, addr string) (net.Conn, error) {
			return p.dialTLS(ctx, network, addr, cmp.Or(address, addr), config)
		}),
	}}
}

var connecting = guard.At("probe connection")

type dialFunc = func(ctx context.Context, network, addr string) (net.Conn, error)

// recoveringDial guards a dial func against panics: net/http calls it on a goroutine
// of its own.
func recoveringDial(dial dialFunc) dialFunc {
	return func(ctx context.Context, network, addr string) (c net.Conn, err error) {
		err = guard.ErrPanicked
		connecting.Do(func() { c, err = dial(ctx, network, addr) })
		return c, err
	}
}

// dialTLS connects to the server named addr at an address, within the probe's own time.
func (p *HTTPProber) dialTLS(ctx context.Context, network, addr, address string, config *tls.Config) (net.Conn, error) {
	ctx, ph := probeContext(ctx)
	ph.enter(phaseDial)
	conn, err := p.options.Dial(ctx, network, address)
	if err != nil {
		return nil, err
	}
	ph.enter(phaseHandshake)
	if config.ServerName == "" {
		host, _, err := net.SplitHostPort(addr)
		if err != nil {
			host = addr
		}
		config = config.Clone()
		config.ServerName = host
	}
	secure := tls.Client(conn, config)
	if err := secure.HandshakeContext(ctx); err != nil {
		conn.Close()
		return nil, err
	}
	return secure, nil
}

func (tr *transport) roundTrip(ctx context.Context, base *url.URL, path string, header http.Header, limit int64) reply {
	var ph phaseMark
	req := (&http.Request{Method: http.MethodGet, URL: endpoint(base, path), Header: header}).
		WithContext(httptrace.WithClientTrace(withProbe(ctx, &ph), ph.trace()))
	resp, err := tr.RoundTrip(req)
	if err != nil {
		if ctx.Err() != nil {
			err = ctx.Err()
		} else if alert := alertOn(ph.conn); alert != nil {
			err = alert
		}
		return reply{err: err, phase: ph.load()}
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(io.LimitReader(resp.Body, limit))
	// At the deadline the transport closes the connection, and the server may
	// respond to the close_notify by ending its answer properly.
	if ctx.Err() != nil {
		err = ctx.Err()
	}
	if err != nil {
		return reply{err: err, phase: phaseBody}
	}
	return reply{code: resp.StatusCode, body: body, reconnected: ph.conn != nil, retryAfter: resp.Header.Get("Retry-After")}
}

// alertOn returns the TLS alert with which a failed connection has ended, if any. In
// TLS 1.3 a client certificate is refused after the client's handshake is over, and
// net/http may then report only that it could not write the request.
func alertOn(conn net.Conn) error {
	secure, ok := conn.(*tls.Conn)
	if !ok {
		return nil
	}
	_ = secure.NetConn().Close() // so that Read only repeats the error that it has had
	_, err := secure.Read(make([]byte, 1))
	if op, ok := errors.AsType[*net.OpError](err); ok && op.Op == "remote error" {
		return err
	}
	return nil
}

// endpoint appends path, which may hold a query, to the server's own path.
func endpoint(base *url.URL, path string) *url.URL {
	path, query, _ := strings.Cut(path, "?")
	u := url.URL{Scheme: base.Scheme, Host: base.Host, Path: base.Path, RawPath: base.RawPath}
	if u.Path == "" {
		u.Path = "/" // JoinPath keeps a relative path relative
	}
	u = *u.JoinPath(path)
	u.RawQuery = query
	return &u
}

// phase is how far a request got.
type phase int32

const (
	phaseIdle phase = iota
	phaseDial
	phaseTunnel // through an egress proxy
	phaseHandshake
	phaseAnswer
	phaseBody
)

// timeout describes a deadline that passed in this phase.
func (p phase) timeout(path string) string {
	switch p {
	case phaseDial:
		return "no TCP connection in time"
	case phaseTunnel:
		return "no connection through the egress proxy in time"
	case phaseHandshake:
		return "accepts TCP, but the TLS handshake does not end in time: the process may hang"
	case phaseBody:
		return "answer to " + path + " not complete in time"
	}
	return "no answer to " + path + " in time"
}

type phaseMark struct {
	atomic.Int32
	conn net.Conn // the new one that the request got; for the probe's goroutine only
}

func (m *phaseMark) enter(p phase) {
	if m != nil {
		m.Store(int32(p))
	}
}
func (m *phaseMark) load() phase { return phase(m.Load()) }

// trace notes the phases that only net/http sees.
func (m *phaseMark) trace() *httptrace.ClientTrace {
	return &httptrace.ClientTrace{
		TLSHandshakeStart: func() { m.enter(phaseHandshake) }, // in a tunnel
		GotConn: func(c httptrace.GotConnInfo) {
			if !c.Reused {
				m.enter(phaseAnswer)
				m.conn = c.Conn
			}
		},
	}
}

// http.Transport dials in a context that is detached from the request's
// cancellation, so that a later request may use the connection. Here a dial to a
// black hole would outlive its probe, so the probe's own context travels along as
// a value.
type probeKey struct{}

type probeValue struct {
	ctx  context.Context
	mark *phaseMark
}

func withProbe(ctx context.Context, m *phaseMark) context.Context {
	return context.WithValue(ctx, probeKey{}, probeValue{ctx, m})
}

func probeContext(ctx context.Context) (context.Context, *phaseMark) {
	if v, ok := ctx.Value(probeKey{}).(probeValue); ok {
		return v.ctx, v.mark
	}
	return ctx, nil
}
