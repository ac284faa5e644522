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
	"sync"
	"sync/atomic"
	"time"

	"github.com/kuberelay/kuberelay/internal/net/silence"
	"github.com/kuberelay/kuberelay/internal/run/guard"
)

const (
	maxProbeHeader = 64 << 10
	// probeIdleTimeout is the time after which a load balancer may have dropped a quiet connection.
	probeIdleTimeout = 30 * time.Second
	// tunnelTimeout bounds a TLS handshake through an egress proxy. http.Transport continues such a
	// handshake after the probe has ended.
	tunnelTimeout = 5 * time.Second
)

// transport is what is kept for one target between probes.
type transport struct {
	source *tls.Config // the configuration that it was built from

	// kept has the connection that probes use, and next the one that is to replace it.
	kept, next atomic.Pointer[http.Transport]
	answered   atomic.Bool // the latest request was answered

	dialing atomic.Bool // a dial is under way that may outlive its probe

	mu        sync.Mutex
	setups    [2]time.Duration // how long the latest two connections took; guarded by mu
	connected time.Time        // when the latest one was made; guarded by mu
}

// noteSetup records a new connection. Dials that overlap count as one, because the same outage may
// have delayed them all.
func (tr *transport) noteSetup(began time.Time) {
	tr.mu.Lock()
	defer tr.mu.Unlock()
	if !began.Before(tr.connected) {
		tr.setups[1] = tr.setups[0]
	}
	tr.setups[0], tr.connected = max(1, time.Since(began)), time.Now()
}

// usualSetup returns how long a new connection usually takes. That is the shorter of the latest two
// times, because an outage may have delayed one.
func (tr *transport) usualSetup() time.Duration {
	tr.mu.Lock()
	defer tr.mu.Unlock()
	return min(tr.setups[0], cmp.Or(tr.setups[1], tr.setups[0]))
}

var connecting = guard.At("probe connection")

// dial returns a func for net/http, which calls it on a goroutine of its own. A dial ends with its
// probe, so that dials to a black hole do not pile up. One dial at a time may outlive its probe, for
// as long as client-go would wait, to find out whether connections are merely slow.
func (tr *transport) dial(dial func(ctx context.Context, ph *phaseMark, network, addr string) (net.Conn, error)) func(context.Context, string, string) (net.Conn, error) {
	return func(detached context.Context, network, addr string) (c net.Conn, err error) {
		ctx, ph := probeContext(detached)
		if tr.dialing.CompareAndSwap(false, true) {
			defer tr.dialing.Store(false)
			var cancel context.CancelFunc
			ctx, cancel = context.WithTimeout(detached, silence.SlowDial)
			defer cancel()
		}
		began := time.Now()
		ph.enter(phaseDial)
		err = guard.ErrPanicked
		connecting.Do(func() { c, err = dial(ctx, ph, network, addr) })
		if err == nil {
			tr.noteSetup(began)
		}
		return c, err
	}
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
	tr := &transport{source: source}
	pool := &http.Transport{
		Protocols:              protocols,
		Proxy:                  p.options.Proxy,
		TLSClientConfig:        config,
		DisableCompression:     true,
		IdleConnTimeout:        probeIdleTimeout,
		TLSHandshakeTimeout:    tunnelTimeout,
		MaxIdleConnsPerHost:    1,
		MaxResponseHeaderBytes: maxProbeHeader,
		DialContext: tr.dial(func(ctx context.Context, ph *phaseMark, network, addr string) (net.Conn, error) {
			conn, err := p.options.Dial(ctx, network, cmp.Or(address, addr))
			if err == nil {
				ph.enter(phaseTunnel) // or, for plain http, phaseAnswer at once
			}
			return conn, err
		}),
		DialTLSContext: tr.dial(func(ctx context.Context, ph *phaseMark, network, addr string) (net.Conn, error) {
			return p.dialTLS(ctx, ph, network, addr, cmp.Or(address, addr), config)
		}),
	}
	tr.next.Store(pool.Clone())
	tr.kept.Store(pool)
	return tr
}

func (tr *transport) closeIdle() {
	tr.kept.Load().CloseIdleConnections()
	tr.next.Load().CloseIdleConnections()
}

// dialTLS connects to the server named addr at an address.
func (p *HTTPProber) dialTLS(ctx context.Context, ph *phaseMark, network, addr, address string, config *tls.Config) (net.Conn, error) {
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

// send sends a request over the kept connection, or over a new one if fresh is set.
func (tr *transport) send(ctx context.Context, r *http.Request, limit int64, fresh bool) (a reply) {
	defer func() { tr.answered.Store(a.err == nil) }()
	kept := tr.kept.Load()
	if deadline, bounded := ctx.Deadline(); fresh && bounded && tr.answered.Load() {
		if a, connected := tr.renew(ctx, r, limit, max(time.Until(deadline)/4, tr.usualSetup()*5/4)); connected {
			return a
		}
	} else if fresh && !tr.dialing.Load() { // closing would also end that dial
		kept.CloseIdleConnections()
	}
	return roundTrip(ctx, kept, r, limit, new(phaseMark))
}

// renew sends a request over a new connection, which replaces the kept one. It gives up if the name
// does not resolve, or if there is no TCP connection within patience. A name server or an egress
// proxy may be at fault then, so the kept connection has to tell whether the server works.
func (tr *transport) renew(ctx context.Context, r *http.Request, limit int64, patience time.Duration) (a reply, connected bool) {
	attempt, giveUp := context.WithCancel(ctx)
	defer giveUp()
	var ph phaseMark
	defer connecting.After(patience, func() {
		if ph.load() == phaseDial {
			giveUp()
		}
	}).Stop()
	next := tr.next.Load()
	a = roundTrip(attempt, next, r, limit, &ph)
	if a.err != nil && ctx.Err() == nil && (attempt.Err() != nil || errors.As(a.err, new(*net.DNSError))) {
		return a, false
	}
	tr.next.Store(tr.kept.Swap(next))
	tr.next.Load().CloseIdleConnections()
	a.reconnected = a.err == nil // even if the dial of an earlier probe has made the connection
	return a, true
}

func roundTrip(ctx context.Context, over *http.Transport, r *http.Request, limit int64, ph *phaseMark) reply {
	resp, err := over.RoundTrip(r.WithContext(httptrace.WithClientTrace(withProbe(ctx, ph), ph.trace())))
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
	_ = secure.NetConn().Close() // so that Read returns its stored error and does not block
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

// phaseMark records how far a probe's request has got.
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
// cancellation, so that a later request may use the connection. The probe's own
// context travels along as a value.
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
