package relay

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"net/netip"
	"sync"
	"sync/atomic"
	"syscall"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/kuberelay/kuberelay/internal/net/rawio"
	"github.com/kuberelay/kuberelay/internal/run/guard"
)

// Dial returns a connection to a server (host:port) of a cluster through a peer. ctx bounds only
// the dialling. The caller has to run TLS over it, and verify the server.
func (r *Relay) Dial(ctx context.Context, peer Peer, cluster, server string) (net.Conn, error) {
	c, err := r.ask(ctx, peer, request{cluster, server})
	if err != nil {
		return nil, err
	}
	c.open = r.metrics.dialed.WithLabelValues(cluster, peer.Name)
	c.open.Inc()
	return c, nil
}

var dialGuard = guard.At("dial through a peer")

// ask sends a request to a peer's relay, and returns the connection if the peer accepts it.
func (r *Relay) ask(ctx context.Context, peer Peer, q request) (_ *conn, err error) {
	defer func() {
		if err != nil {
			err = newDialError(ctx, peer, err)
		}
	}()
	dialSlots := r.dialSlotsFor(peer.Name)
	select {
	case dialSlots <- struct{}{}:
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	release := sync.OnceFunc(func() { <-dialSlots })
	defer release()
	tcp, err := r.options.Dial(ctx, "tcp", peer.Address)
	if err != nil {
		return nil, err
	}
	below := &socket{Conn: tcp, io: rawio.Of(tcp)}
	c := &conn{Conn: tls.Client(below, r.settings.Load().clientTLS(peer.Name)), below: below}
	stop := dialGuard.OnDone(ctx, func() { tcp.Close() })
	_, err = c.Write(q.encode())
	release() // a cluster that the peer does not reach must not delay the others
	if err == nil {
		err = readResponse(c)
	}
	if !stop() {
		err = ctx.Err()
	}
	if err != nil {
		tcp.Close()
		return nil, err
	}
	return c, nil
}

// dialFromOwnAddress dials from the relay's address, or from gossip's if the relay's is a wildcard or unset.
// The address that the kernel would choose may not be in the peer's gossip.allowedCIDRs.
func (r *Relay) dialFromOwnAddress(ctx context.Context, network, address string) (net.Conn, error) {
	r.mu.Lock()
	listener := r.listener
	r.mu.Unlock()
	from := r.gossipIP
	if listener != nil {
		if bound, err := netip.ParseAddrPort(listener.Addr().String()); err == nil && !bound.Addr().IsUnspecified() {
			from = bound.Addr()
		}
	}
	dialer := r.options.Dialer
	canBind := from.IsValid() && !from.IsUnspecified()
	if to, err := netip.ParseAddrPort(address); err == nil && canBind && from.Is4() == to.Addr().Is4() {
		dialer.LocalAddr = net.TCPAddrFromAddrPort(netip.AddrPortFrom(from, 0))
	}
	return dialer.DialContext(ctx, network, address)
}

func (r *Relay) dialSlotsFor(peer string) chan struct{} {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.dialSlots[peer] == nil {
		r.dialSlots[peer] = make(chan struct{}, maxDials)
	}
	return r.dialSlots[peer]
}

// dialError unwraps only to timeouts and system call errors. A TLS error from the relay would be mistaken
// for a problem with the API server's certificate or the cluster's credential.
type dialError struct {
	text  string
	cause error
}

func newDialError(ctx context.Context, peer Peer, err error) error {
	e := &dialError{text: "relay of " + peer.Name + " at " + peer.Address + ": " + err.Error(), cause: ctx.Err()}
	if errno, ok := errors.AsType[syscall.Errno](err); ok {
		e.cause = errno
	} else if timeout, ok := errors.AsType[net.Error](err); ok && timeout.Timeout() {
		e.cause = context.DeadlineExceeded
	}
	return e
}

func (e *dialError) Error() string { return e.text }
func (e *dialError) Unwrap() error { return e.cause }

// conn is a connection through a peer.
type conn struct {
	*tls.Conn
	below  *socket
	open   prometheus.Gauge // counts the connection; nil: it is only a check
	closed atomic.Bool
}

// Close sends no TLS alert, which could wait for a peer that does not read.
func (c *conn) Close() error {
	if c.open != nil && !c.closed.Swap(true) {
		c.open.Dec()
	}
	return c.below.Close()
}

// TryRead reads without blocking, and returns EAGAIN if no data has arrived. Package httpclient uses it to detect a
// closed idle connection before sending a write request, which it could not retry.
func (c *conn) TryRead(p []byte) (int, error) {
	c.below.trying = true
	defer func() { c.below.trying = false }()
	return c.Read(p)
}

// socket is the connection to a peer, below TLS.
type socket struct {
	net.Conn
	io     io.ReadWriter // of Conn
	trying bool          // a read does not wait; for the reading goroutine only
}

func (s *socket) Read(p []byte) (int, error) {
	if !s.trying {
		return s.io.Read(p)
	}
	if raw, ok := s.io.(interface{ TryRead([]byte) (int, error) }); ok {
		return raw.TryRead(p)
	}
	return 0, syscall.EAGAIN // a temporary error, because crypto/tls makes every other error permanent
}

// NetConn returns the underlying connection, like [tls.Conn.NetConn].
func (s *socket) NetConn() net.Conn { return s.Conn }
