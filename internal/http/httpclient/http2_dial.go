package httpclient

import (
	"context"
	"crypto/tls"
	"errors"
	"net"
	"time"
)

// offerAgain is how long HTTP/2 is not offered to a server that has declined it, because each offer
// costs a handshake.
const offerAgain = time.Minute

var errNoHTTP2 = errors.New("the server does not speak HTTP/2")

// offersHTTP2 reports whether to dial HTTP/2 connections.
func (t *Transport) offersHTTP2() bool {
	declined := t.declined.Load()
	return t.o.HTTP2 && t.o.TLS != nil && (declined == nil || time.Since(*declined) >= offerAgain)
}

// Keep opens an HTTP/2 connection in the background, or keeps the open one as if it had been used.
func (t *Transport) Keep() {
	if t.offersHTTP2() {
		t.http2.Keep()
	}
}

// noteRequest keeps an HTTP/2 connection open for as long as requests arrive, as kubectl would.
func (t *Transport) noteRequest(now time.Time) {
	if last := t.kept.Load(); last != now.Unix() && t.kept.CompareAndSwap(last, now.Unix()) {
		t.Keep()
	}
}

// Ping reports whether an HTTP/2 connection has received anything after since. If not, the server gets a
// ping, so that a later call can tell.
func (t *Transport) Ping(since time.Time) bool { return t.http2.Ping(since) }

// Finishing is [h2client.Transport.Finishing].
func (t *Transport) Finishing() bool { return t.http2.Finishing() }

// dialHTTP2 opens a TLS connection on which the server has chosen HTTP/2.
func (t *Transport) dialHTTP2(ctx context.Context) (net.Conn, error) {
	conn, err := t.o.HealthData.Dial(ctx, t.o.DialTimeout, func(ctx context.Context) (net.Conn, error) {
		return t.o.Dial(ctx, "tcp", t.o.Address)
	})
	if err != nil {
		return nil, t.http2DialError(ctx, PhaseDial, err)
	}
	config := t.o.TLS.Clone()
	config.NextProtos = []string{"h2", "http/1.1"}
	config.ClientSessionCache = nil
	secure := tls.Client(newHTTP2Socket(conn), config)
	if err := t.o.HealthData.Handshake(ctx, secure, t.o.HandshakeTimeout); err != nil {
		conn.Close()
		return nil, t.http2DialError(ctx, PhaseHandshake, err)
	}
	if secure.ConnectionState().NegotiatedProtocol != "h2" {
		conn.Close()
		t.declined.Store(new(time.Now()))
		return nil, errNoHTTP2
	}
	return secure, nil
}

// http2DialError returns the error of a failed dial. The server may limit the number of connections, so the
// pool makes room for the next try.
func (t *Transport) http2DialError(ctx context.Context, phase Phase, err error) error {
	failed := &Error{Phase: phase, Addr: t.o.Address, Err: err}
	if ctx.Err() == nil && classifyDial(failed) != dialFailed {
		t.mu.Lock()
		t.setLimit()
		t.mu.Unlock()
		t.o.OnRefused()
	}
	return failed
}
