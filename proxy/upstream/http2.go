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
	"github.com/kuberelay/kuberelay/internal/net/hangup"
	"github.com/kuberelay/kuberelay/internal/net/rawio"
	"github.com/kuberelay/kuberelay/internal/net/silence"
)

// Watch sends the request of a watch, a GET without a body. Where the server speaks
// HTTP/2, the response's body is an [*h2client.Body].
func (c *Connections) Watch(ctx context.Context, r *h1.Request) (*http.Response, error) {
	if c.http2.offered() {
		if resp, err := c.http2.Do(ctx, r); !errors.Is(err, errNoHTTP2) {
			return resp, err
		}
	}
	return c.http1.Do(ctx, r)
}

// Follow is Watch for a followed log. Over HTTP/2 it gets pings, so that a load balancer leaves a
// quiet log open.
func (c *Connections) Follow(ctx context.Context, r *h1.Request) (*http.Response, error) {
	return c.Watch(ctx, r)
}

// multiplexed are the HTTP/2 connections of one [Connections]. They carry watches and followed logs.
//
// They are also the [h1.Spare]. kubectl would have one such connection open, and would need no
// other. So a failing name server, a slow egress proxy or a limit on connections must not delay a
// request here either.
type multiplexed struct {
	*h2client.Transport
	address    string
	dial       h1.DialFunc
	vouch      h1.VouchFunc
	tls        *tls.Config // nil for an http:// server
	evidence   silence.Source
	turnedAway func()

	declined atomic.Pointer[time.Time] // when the server last chose HTTP/1.1

	made      time.Time
	review    atomic.Int64 // when the evidence is read next, as the time since made
	preferred atomic.Bool  // new connections were slow at the last review
}

func newMultiplexed(o *Options, tlsConfig *tls.Config, turnedAway func()) *multiplexed {
	m := &multiplexed{address: o.Address, dial: o.Dial, vouch: o.Vouch, tls: tlsConfig.Clone(), evidence: o.Evidence, turnedAway: turnedAway, made: time.Now()}
	if m.tls != nil {
		m.tls.NextProtos = []string{"h2", "http/1.1"}
	}
	m.Transport = h2client.New(m.connect, o.Evidence)
	return m
}

// noteRequest keeps a connection open for as long as requests arrive.
func (m *multiplexed) noteRequest() {
	if now, due := int64(time.Since(m.made)), m.review.Load(); now >= due && m.review.CompareAndSwap(due, now+int64(time.Second)) {
		m.preferred.Store(m.evidence().SlowToConnect())
		m.Keep()
	}
}

// HealthySince implements [h1.Spare].
func (m *multiplexed) HealthySince() (dialed time.Time, ok bool) {
	m.noteRequest()
	return m.Transport.HealthySince()
}

// Preferred implements [h1.Spare].
func (m *multiplexed) Preferred(body int) bool {
	m.noteRequest()
	return m.preferred.Load() && m.Answers(context.Background(), body, time.Now().Add(-silence.PingOverdue), 0)
}

// Keep implements [h1.Spare].
func (m *multiplexed) Keep() {
	if m.offered() {
		m.Transport.Keep()
	}
}

// Do implements [h1.Spare].
func (m *multiplexed) Do(ctx context.Context, r *h1.Request) (*http.Response, error) {
	request := h2client.Request{
		Method: r.Method, Target: r.Target, Host: r.Host, Header: r.Header, Payload: r.Payload, Client: r.Client,
		HeaderTimeout: r.HeaderTimeout, Interim: r.Interim, Write: r.Write,
	}
	if r.Write && m.vouch != nil {
		request.Vouch = func(ctx context.Context, remote net.Addr, opened time.Time) error {
			if err := m.vouch(ctx, remote, opened); err != nil {
				return m.unsent(h1.PhaseDial, err)
			}
			return nil
		}
	}
	resp, err := m.Transport.Do(ctx, &request)
	switch {
	case errors.Is(err, h2client.ErrRequest):
		return nil, m.unsent(h1.PhaseRequest, err)
	case errors.Is(err, h2client.ErrRefused), errors.Is(err, errNoHTTP2):
		return nil, m.unsent(h1.PhaseWrite, err)
	}
	return resp, err
}

// offerAgain is how long HTTP/2 is not offered to a server that has declined it, because each offer
// costs a handshake.
const offerAgain = time.Minute

var errNoHTTP2 = errors.New("the server does not speak HTTP/2")

// offered reports whether to offer HTTP/2. It obeys client-go's variable DISABLE_HTTP2, which
// users set behind proxies that break HTTP/2.
func (m *multiplexed) offered() bool {
	declined := m.declined.Load()
	return m.tls != nil && os.Getenv("DISABLE_HTTP2") == "" && (declined == nil || time.Since(*declined) >= offerAgain)
}

// connect opens a TLS connection on which the server has chosen HTTP/2.
func (m *multiplexed) connect(ctx context.Context) (net.Conn, error) {
	conn, err := m.evidence.Dial(ctx, silence.QuickDial, func(ctx context.Context) (net.Conn, error) { return m.dial(ctx, "tcp", m.address) })
	if err != nil {
		return nil, m.failed(ctx, h1.PhaseDial, err)
	}
	secure := tls.Client(&socket{conn, rawio.Of(conn)}, m.tls)
	if err := m.evidence.Handshake(ctx, secure, silence.QuickHandshake); err != nil {
		conn.Close()
		return nil, m.failed(ctx, h1.PhaseHandshake, err)
	}
	if secure.ConnectionState().NegotiatedProtocol != "h2" {
		conn.Close()
		m.declined.Store(new(time.Now()))
		return nil, errNoHTTP2
	}
	return secure, nil
}

// failed returns the error of a connection that could not be made. The server may limit the number
// of connections, so others make room for the next try.
func (m *multiplexed) failed(ctx context.Context, phase h1.Phase, err error) error {
	if ctx.Err() == nil && !errors.Is(err, context.DeadlineExceeded) && !errors.As(err, new(h1.DeclinedError)) {
		m.turnedAway()
	}
	return m.unsent(phase, err)
}

// unsent returns the error for a request that the server has not processed at all.
func (m *multiplexed) unsent(phase h1.Phase, err error) error {
	return &h1.Error{Phase: phase, Addr: m.address, Err: err}
}

// socket is a connection that is read through package rawio, which makes reads cheaper. That
// matters because each event costs one read.
type socket struct {
	net.Conn
	in io.Reader
}

func (s *socket) Read(p []byte) (int, error) { return s.in.Read(p) }

// NetConn is the connection below, as of a tls.Conn.
func (s *socket) NetConn() net.Conn { return s.Conn }

// HungUp tells package h2client that the server has closed the connection.
func (s *socket) HungUp() bool { return hangup.Happened(s.Conn) }
