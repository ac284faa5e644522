package health

import (
	"context"
	"crypto/tls"
	"net"
	"net/http"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/internal/testing/pki"
)

// lateAlertConn fails the write of the request before its reader delivers the TLS alert that explains
// why.
type lateAlertConn struct {
	net.Conn
	writes           atomic.Int32
	alerted, closed  chan struct{}
	alerting, ending sync.Once
}

const handshakeWrites = 2

func (c *lateAlertConn) Write(p []byte) (int, error) {
	if c.writes.Add(1) <= handshakeWrites {
		return c.Conn.Write(p)
	}
	<-c.alerted
	return 0, net.ErrClosed
}

func (c *lateAlertConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	if c.writes.Load() >= handshakeWrites {
		c.alerting.Do(func() { close(c.alerted) })
		<-c.closed
	}
	return n, err
}

func (c *lateAlertConn) Close() error {
	c.ending.Do(func() { close(c.closed) })
	return c.Conn.Close()
}

func TestATLSAlertIsReportedInsteadOfTheWriteError(t *testing.T) {
	ca := pki.NewAuthority("cluster-ca")
	s := serve(t, &tls.Config{
		Certificates: []tls.Certificate{issue(ca, "127.0.0.1", -time.Hour, time.Hour)}, ClientAuth: tls.RequireAnyClientCert,
	}, func(http.ResponseWriter, *http.Request) {})
	p := prober(t, HTTPProberOptions{
		TLS: func(Target) *tls.Config { return &tls.Config{RootCAs: ca.Pool()} },
		Dial: func(ctx context.Context, network, address string) (net.Conn, error) {
			c, err := new(net.Dialer).DialContext(ctx, network, address)
			return &lateAlertConn{Conn: c, alerted: make(chan struct{}), closed: make(chan struct{})}, err
		},
	})
	if got := p.Probe(t.Context(), s.target(t, ""), "/readyz", false); got.Kind != Credential {
		t.Errorf("got %s (%v), want %s", got.Kind, got.Err, Credential)
	}
}
