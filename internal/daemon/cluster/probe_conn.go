package cluster

import (
	"context"
	"net"
	"sync/atomic"
	"time"
)

// memberKey is the key of the *member in a probe's context.
type memberKey struct{}

// probeContext returns the context for requests over a member's probe connections. The caller calls
// done after those requests.
func probeContext(ctx context.Context, m *member) (_ context.Context, done func()) {
	m.probing.Add(1)
	return context.WithValue(ctx, memberKey{}, m), func() { m.probing.Add(-1) }
}

// dialForProbe opens a probe's connection, by the same route as those of requests.
func dialForProbe(ctx context.Context, _, _ string) (net.Conn, error) {
	m, _ := ctx.Value(memberKey{}).(*member)
	conn, err := m.dial(ctx)
	if err != nil {
		return nil, err
	}
	return &probeConn{Conn: conn, member: m}, nil
}

// probeConn is a probe's connection. When the server closes it, the address's verification ends:
// another process can take over an address only after the previous one has closed its connections.
type probeConn struct {
	net.Conn
	member *member
	closed atomic.Bool // this side has closed the connection
}

func (c *probeConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	// Between probes, a server sends nothing but the TLS alert that closes the connection.
	if !c.closed.Load() && (err != nil || c.member.probing.Load() == 0) {
		c.member.record.Invalidate(time.Now())
	}
	return n, err
}

func (c *probeConn) Close() error {
	c.closed.Store(true)
	return c.Conn.Close()
}
