package cluster

import (
	"context"
	"net"
	"sync/atomic"
	"time"

	"github.com/kuberelay/kuberelay/auth"
	"github.com/kuberelay/kuberelay/auth/source"
)

// probeRequests is the context value of a sequence of requests that the health checks send to a member.
type probeRequests struct {
	member *member

	// Only the sender uses these.
	lease       *auth.Lease // the credential of the latest request that had one
	unavailable bool        // a request has had none, and not because an exec plugin is still running
}

type probeRequestsKey struct{}

func withProbeRequests(ctx context.Context, m *member) context.Context {
	return context.WithValue(ctx, probeRequestsKey{}, &probeRequests{member: m})
}

// probeRequestsOf returns nil for the context of any other request.
func probeRequestsOf(ctx context.Context) *probeRequests {
	requests, _ := ctx.Value(probeRequestsKey{}).(*probeRequests)
	return requests
}

// credential returns a digest of the lease, which is zero if there is none.
func (r *probeRequests) credential() source.Identity { return identityOfLease(r.lease) }

// identityOfLease returns the zero value for nil.
func identityOfLease(l *auth.Lease) source.Identity {
	if l == nil {
		return source.Identity{}
	}
	return source.Identify(l.Authorization().Reveal(), source.CertificateDER(l.Certificate()))
}

// probeContext returns the context for requests over a member's probe connections. The caller calls
// done after those requests.
func probeContext(ctx context.Context, m *member) (_ context.Context, done func()) {
	m.probing.Add(1)
	return withProbeRequests(ctx, m), func() { m.probing.Add(-1) }
}

// dialForProbe opens a probe's connection, by the same route as those of requests.
func dialForProbe(ctx context.Context, _, _ string) (net.Conn, error) {
	m := probeRequestsOf(ctx).member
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
