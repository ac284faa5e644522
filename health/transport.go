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

	"github.com/kuberelay/kuberelay/internal/net/neterr"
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

// transport holds one target's connection between probes.
type transport struct {
	source *tls.Config // the caller's TLS configuration, of which the connections use a copy

	pools     atomic.Pointer[connPools]
	responded atomic.Bool // the latest request that was not canceled got a response

	dialing atomic.Bool // a dial that may outlive its probe is in progress

	mu           sync.Mutex
	connectTimes [2]time.Duration // how long the latest two connections took; guarded by mu
	connected    time.Time        // when the latest one was made; guarded by mu
}

// connPools is immutable. active holds the keep-alive connection. standby dials its replacement, so that
// the old connection remains available if the dial fails.
type connPools struct{ active, standby *http.Transport }

// recordConnect records how long a new connection took. Overlapping dials count as the shortest of them,
// because the others may have waited through an outage.
func (tr *transport) recordConnect(began time.Time) {
	tr.mu.Lock()
	defer tr.mu.Unlock()
	took := max(1, time.Since(began))
	if began.Before(tr.connected) {
		took = min(took, tr.connectTimes[0])
	} else {
		tr.connectTimes[1] = tr.connectTimes[0]
	}
	tr.connectTimes[0] = took
	tr.connected = time.Now()
}

// typicalConnectTime returns how long a new connection usually takes. That is the shorter of the latest two
// times, because an outage may have delayed one.
func (tr *transport) typicalConnectTime() time.Duration {
	tr.mu.Lock()
	defer tr.mu.Unlock()
	return min(tr.connectTimes[0], cmp.Or(tr.connectTimes[1], tr.connectTimes[0]))
}

var dialGuard = guard.At("probe connection")

// wrapDial adapts dial for [http.Transport]. Dials are canceled with their probe, so that they do not
// accumulate while packets are dropped. One dial at a time may run for client-go's full dial timeout,
// to detect a network that is slow but works.
func (tr *transport) wrapDial(
	dial func(ctx context.Context, ph *phaseTracker, network, addr string) (net.Conn, error),
) func(context.Context, string, string) (net.Conn, error) {
	return func(detached context.Context, network, addr string) (c net.Conn, err error) {
		ph := detached.Value(probeKey{}).(*phaseTracker) // set by roundTrip
		ctx := ph.probeCtx
		if tr.dialing.CompareAndSwap(false, true) {
			defer tr.dialing.Store(false)
			var cancel context.CancelFunc
			ctx, cancel = context.WithTimeout(detached, silence.SlowDial)
			defer cancel()
		}
		ctx = neterr.WithProxyTrace(ctx, func(address string) { ph.proxy.Store(&address) })
		began := time.Now()
		ph.enter(phaseDial)
		err = guard.ErrPanicked
		dialGuard.Do(func() { c, err = dial(ctx, ph, network, addr) })
		if err == nil {
			tr.recordConnect(began)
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
		DialContext: tr.wrapDial(func(ctx context.Context, ph *phaseTracker, network, addr string) (net.Conn, error) {
			conn, err := p.options.Dial(ctx, network, cmp.Or(address, addr))
			if err == nil {
				ph.enter(phaseTunnel) // without a proxy, phaseResponse follows immediately
			}
			return conn, err
		}),
		DialTLSContext: tr.wrapDial(func(ctx context.Context, ph *phaseTracker, network, addr string) (net.Conn, error) {
			return p.dialTLS(ctx, ph, network, addr, cmp.Or(address, addr), config)
		}),
	}
	tr.pools.Store(&connPools{active: pool, standby: pool.Clone()})
	return tr
}

func (tr *transport) closeIdle() {
	pools := tr.pools.Load()
	pools.active.CloseIdleConnections()
	pools.standby.CloseIdleConnections()
}

// dialTLS connects to address. Unless config has a server name, it verifies the certificate for addr.
func (p *HTTPProber) dialTLS(
	ctx context.Context, ph *phaseTracker, network, addr, address string, config *tls.Config,
) (net.Conn, error) {
	conn, err := p.options.Dial(ctx, network, address)
	if err != nil {
		return nil, err
	}
	ph.enter(phaseHandshake)
	if config.ServerName == "" {
		config = config.Clone()
		config.ServerName, _, _ = net.SplitHostPort(addr) // http.Transport always passes host:port
	}
	secure := tls.Client(conn, config)
	if err := secure.HandshakeContext(ctx); err != nil {
		conn.Close()
		return nil, err
	}
	return secure, nil
}

// send sends a request over the existing connection, and reads at most limit bytes of the response body.
// If fresh is set, it prefers a new connection, but may fall back to the existing one.
func (tr *transport) send(ctx context.Context, r *http.Request, limit int64, fresh bool) (res httpResult) {
	defer func() {
		if !errors.Is(res.err, context.Canceled) {
			tr.responded.Store(res.err == nil)
		}
	}()
	if deadline, bounded := ctx.Deadline(); fresh && bounded && tr.responded.Load() {
		dialTimeout := max(time.Until(deadline)/4, tr.typicalConnectTime()*5/4)
		if res, connected := tr.reconnect(ctx, r, limit, dialTimeout); connected {
			return res
		}
	} else if fresh && !tr.dialing.Load() { // CloseIdleConnections would cancel that dial
		tr.pools.Load().active.CloseIdleConnections()
	}
	return roundTrip(ctx, tr.pools.Load().active, r, limit, new(phaseTracker))
}

// reconnect sends a request over a new connection, which replaces the active one. connected is false
// if the DNS lookup fails or the dial exceeds dialTimeout. The cause may then be DNS or an egress
// proxy instead of the server, so the caller falls back to the existing connection.
func (tr *transport) reconnect(
	ctx context.Context, r *http.Request, limit int64, dialTimeout time.Duration,
) (res httpResult, connected bool) {
	attempt, cancel := context.WithCancel(ctx)
	defer cancel()
	var ph phaseTracker
	defer dialGuard.After(dialTimeout, func() {
		if ph.load() == phaseDial {
			cancel()
		}
	}).Stop()
	pools := tr.pools.Load()
	res = roundTrip(attempt, pools.standby, r, limit, &ph)
	dialFailed := attempt.Err() != nil || errors.As(res.err, new(*net.DNSError))
	if res.err != nil && ctx.Err() == nil && dialFailed {
		return res, false
	}
	if errors.Is(res.err, context.Canceled) { // as a ping is when its probe ends
		return res, true
	}
	// If a probe and its ping both reconnect, only the first swaps the pools.
	if tr.pools.CompareAndSwap(pools, &connPools{active: pools.standby, standby: pools.active}) {
		pools.active.CloseIdleConnections()
	}
	res.reconnected = res.err == nil // even if the dial of an earlier probe has made the connection
	return res, true
}

func roundTrip(ctx context.Context, rt *http.Transport, r *http.Request, limit int64, ph *phaseTracker) httpResult {
	ph.probeCtx = ctx
	traced := httptrace.WithClientTrace(context.WithValue(ctx, probeKey{}, ph), ph.trace())
	resp, err := rt.RoundTrip(r.WithContext(traced))
	if err != nil {
		if ctx.Err() != nil {
			err = ph.explain(ctx.Err())
		} else if alert := alertOn(ph.conn); alert != nil {
			err = alert
		}
		return httpResult{err: err, phase: ph.load()}
	}
	defer resp.Body.Close()
	body, err := io.ReadAll(io.LimitReader(resp.Body, limit))
	// Check ctx even after a clean read: at the deadline the transport sends a TLS close_notify, and
	// the server may react by ending a truncated response cleanly.
	if ctx.Err() != nil {
		err = ctx.Err()
	}
	if err != nil {
		return httpResult{err: err, phase: phaseBody}
	}
	return httpResult{
		code: resp.StatusCode, body: body, reconnected: ph.conn != nil, retryAfter: resp.Header.Get("Retry-After"),
		flowControl: flowControlOf(resp.Header),
		latency:     max(1, time.Since(ph.sent)), // a coarse clock may not have advanced
	}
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
	phaseResponse
	phaseBody
)

// timeout returns the message for a request to path that has timed out in this phase.
func (p phase) timeout(path string) string {
	switch p {
	case phaseDial:
		return "no TCP connection in time"
	case phaseTunnel:
		return "no connection through the egress proxy in time"
	case phaseHandshake:
		return "accepts TCP, but the TLS handshake does not end in time: the process may hang"
	case phaseBody:
		return "response to " + path + " not complete in time"
	}
	return "no response to " + path + " in time"
}

// phaseTracker records the current phase of a probe's request.
type phaseTracker struct {
	atomic.Int32
	probeCtx context.Context // ends with the probe, unlike the context of a dial
	conn     net.Conn        // set if the request got a new connection; only the probe's goroutine uses it
	sent     time.Time       // when the request got its connection; only the probe's goroutine uses it

	proxy atomic.Pointer[string] // the address of the egress proxy, once a dial has used one
}

// explain returns the error that a dial in progress would return for the end of the probe's context.
func (m *phaseTracker) explain(ended error) error {
	if p := m.load(); p != phaseDial && p != phaseTunnel {
		return ended
	}
	if address := m.proxy.Load(); address != nil {
		return &neterr.ProxyError{Address: *address, Err: ended}
	}
	return &net.OpError{Op: "dial", Net: "tcp", Err: ended}
}

func (m *phaseTracker) enter(p phase) { m.Store(int32(p)) }
func (m *phaseTracker) load() phase   { return phase(m.Load()) }

// trace notes the phases that only net/http sees.
func (m *phaseTracker) trace() *httptrace.ClientTrace {
	return &httptrace.ClientTrace{
		TLSHandshakeStart: func() { m.enter(phaseHandshake) }, // in a tunnel
		GotConn: func(c httptrace.GotConnInfo) {
			m.sent = time.Now()
			if !c.Reused {
				m.enter(phaseResponse)
				m.conn = c.Conn
			}
		},
	}
}

// probeKey is the context key that passes a probe's phaseTracker to the dialer. http.Transport
// detaches dials from the request's cancellation, but preserves its values.
type probeKey struct{}
