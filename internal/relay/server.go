package relay

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"maps"
	"net"
	"slices"
	"sync/atomic"
	"time"

	"go.uber.org/zap"

	"github.com/kuberelay/kuberelay/internal/net/connlimit"
	"github.com/kuberelay/kuberelay/internal/net/duplex"
	"github.com/kuberelay/kuberelay/internal/run/guard"
)

// caller is an accepted connection.
type caller struct {
	socket net.Conn
	end    context.CancelFunc                  // closes socket and the connection to the API server
	chain  atomic.Pointer[[]*x509.Certificate] // nil until the handshake is over
	asked  atomic.Pointer[request]             // nil until it has asked for a server
}

var (
	acceptGuard     = guard.At("relay listener")
	connectionGuard = guard.At("relayed connection")
)

// acceptPause is the delay after a failed Accept, as when no file descriptor is left.
const acceptPause = 100 * time.Millisecond

// listenAgainAfter is the delay after a failure to listen, as on an address that is not assigned yet.
const listenAgainAfter = 5 * time.Second

// Serve begins to accept peers on the listener that open returns, and to check their relays. If open fails,
// it is retried in the background, since this host's own clients do not need the listener. The background
// work ends with ctx, and [Relay.Wait] waits for it.
func (r *Relay) Serve(ctx context.Context, open func() (net.Listener, error)) {
	if err := r.settings.Load().Current(time.Now()); err != nil {
		r.options.Log.Warn("peers will refuse this host's relay", zap.Error(err))
	}
	l := r.listen(open)
	acceptGuard.OnDone(ctx, r.CloseListener)
	acceptGuard.GoLoopIn(ctx, &r.work, func() {
		for l == nil {
			select {
			case <-ctx.Done():
				return
			case <-time.After(listenAgainAfter):
				l = r.listen(open)
			}
		}
		r.accept(ctx, l)
	})
	checkGuard.GoLoopIn(ctx, &r.work, func() { r.keepChecking(ctx) })
}

// listen returns the listener; nil after an error.
func (r *Relay) listen(open func() (net.Listener, error)) net.Listener {
	l, err := open()
	r.mu.Lock()
	first := r.listenErr == nil
	stopping := r.stopping
	r.listener = l
	r.listenErr = err
	r.mu.Unlock()
	switch {
	case err != nil && first:
		r.options.Log.Error("the relay cannot listen, so peers cannot go through this host; retrying", zap.Error(err))
	case err != nil:
		// Only the first of consecutive failures is logged.
	case stopping:
		r.CloseListener()
	default:
		r.options.Log.Info("relay listening", zap.Stringer("address", l.Addr()))
	}
	return l
}

// CloseListener stops accepting peers. Existing connections stay open. r may be nil.
func (r *Relay) CloseListener() {
	if r == nil {
		return
	}
	r.mu.Lock()
	l := r.listener
	r.stopping = true
	r.mu.Unlock()
	if l != nil {
		_ = l.Close() // it may be closed already
	}
}

// Idle reports whether no peer has a connection through this host. r may be nil.
func (r *Relay) Idle() bool { return r == nil || r.joined.len() == 0 }

// Wait waits for the goroutines that Serve has started. r may be nil.
func (r *Relay) Wait() {
	if r != nil {
		r.work.Wait()
	}
}

func (r *Relay) accept(ctx context.Context, l net.Listener) {
	for {
		socket, err := l.Accept()
		if err == nil {
			r.admit(ctx, socket)
			continue
		}
		r.mu.Lock()
		stopping := r.stopping
		r.mu.Unlock()
		if stopping || errors.Is(err, net.ErrClosed) {
			return
		}
		if _, due := r.refusals.Due("accept", time.Now()); due {
			r.options.Log.Warn("the relay cannot accept a connection", zap.Error(err))
		}
		time.Sleep(acceptPause)
	}
}

// admit starts a goroutine for a connection, unless a limit forbids that.
func (r *Relay) admit(ctx context.Context, socket net.Conn) {
	host := connlimit.Host(socket.RemoteAddr()).String()
	refusal := Accepted
	switch {
	case !r.settings.Load().allows(socket.RemoteAddr()):
		refusal = refusedNetwork
	case !r.handshakes.take(host):
		refusal = refusedHandshakes
	}
	if refusal != Accepted {
		r.refuse(socket, refusal)
		socket.Close()
		return
	}
	ctx, end := context.WithCancel(ctx)
	c := &caller{socket: socket, end: end}
	connectionGuard.OnDone(ctx, func() { socket.Close() })
	r.mu.Lock()
	r.callers[c] = struct{}{}
	r.mu.Unlock()
	handshaking := true
	handshakeDone := func() {
		if handshaking {
			handshaking = false
			r.handshakes.release(host)
		}
	}
	connectionGuard.GoIn(&r.work, func() { r.serve(ctx, c, handshakeDone) }, handshakeDone, end, func() {
		socket.Close()
		r.mu.Lock()
		defer r.mu.Unlock()
		delete(r.callers, c)
	})
}

// serve handles a connection from its handshake to its end. It calls handshakeDone once it has read the request.
func (r *Relay) serve(ctx context.Context, c *caller, handshakeDone func()) {
	_ = c.socket.SetDeadline(time.Now().Add(handshakeTimeout)) // it fails for a closed socket, as does the handshake
	conn := tls.Server(c.socket, r.settings.Load().serverTLS())
	if err := conn.HandshakeContext(ctx); err != nil {
		r.refuse(c.socket, handshakeRefusal(err), zap.Error(err))
		return
	}
	chain := conn.ConnectionState().PeerCertificates
	c.chain.Store(&chain)
	if !r.verifyAgain(c) { // a reload may have happened during the handshake
		return
	}
	peer, _ := nameIn(chain[0])
	q, err := readRequest(conn)
	handshakeDone()
	_ = c.socket.SetDeadline(time.Now().Add(connectTimeout + handshakeTimeout))
	respond := func(refusal Refusal, err error) bool {
		if refusal != Accepted {
			r.refuse(c.socket, refusal,
				zap.String("peer", peer), zap.String("cluster", q.cluster),
				zap.String("upstream", q.server), zap.Error(err))
		}
		_, err = conn.Write([]byte{version, byte(refusal)})
		return err == nil
	}
	switch {
	case errors.Is(err, errVersion):
		respond(refusedVersion, err)
	case err != nil:
		respond(refusedMalformed, err)
	case q == request{}:
		respond(Accepted, nil)
	case !r.joined.take(peer):
		respond(refusedConnections, nil)
	default:
		defer r.joined.release(peer)
		c.asked.Store(&q)
		server, refusal, err := r.connect(ctx, q)
		if refusal != Accepted {
			respond(refusal, err)
			return
		}
		defer server.Close()
		served := r.metrics.served.WithLabelValues(q.cluster, peer)
		served.Inc()
		defer served.Dec()
		if respond(Accepted, nil) {
			_ = c.socket.SetDeadline(time.Time{})
			duplex.Join(ctx, r.metrics.side(callerConn{conn, c.end}, peer, toServer), r.metrics.side(server, peer, toPeer))
		}
	}
}

// connect opens the connection that a request asks for.
func (r *Relay) connect(ctx context.Context, q request) (net.Conn, Refusal, error) {
	connect, refusal := r.options.Find(q.cluster, q.server)
	if refusal != Accepted {
		return nil, refusal, nil
	}
	ctx, cancel := context.WithTimeout(ctx, connectTimeout)
	defer cancel()
	server, err := connect(ctx)
	if err != nil {
		return nil, Unreachable, err
	}
	return server, Accepted, nil
}

func handshakeRefusal(err error) Refusal {
	if _, ok := errors.AsType[certificateError](err); ok {
		return refusedCertificate
	}
	if errors.Is(err, errNoCertificate) {
		return refusedNoCertificate
	}
	return refusedHandshake
}

// verifyAgain ends a caller's connection unless the settings in force accept it.
func (r *Relay) verifyAgain(c *caller) (accepted bool) {
	s := r.settings.Load()
	chain := c.chain.Load()
	if chain == nil {
		return true
	}
	switch _, err := s.identify(*chain); {
	case err != nil:
		r.refuse(c.socket, refusedCertificate, zap.Error(err))
	case !s.allows(c.socket.RemoteAddr()):
		r.refuse(c.socket, refusedNetwork)
	default:
		return true
	}
	c.end()
	return false
}

// EndRemoved closes peers' connections to the servers that are no longer in a pool. r may be nil.
func (r *Relay) EndRemoved() {
	if r == nil {
		return
	}
	for _, c := range r.accepted() {
		if q := c.asked.Load(); q != nil {
			if _, refusal := r.options.Find(q.cluster, q.server); refusal == NotInPool {
				r.refuse(c.socket, refusal, zap.String("cluster", q.cluster), zap.String("upstream", q.server))
				c.end()
			}
		}
	}
}

func (r *Relay) accepted() []*caller {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Collect(maps.Keys(r.callers))
}

// refuse counts a refusal, and logs it with throttling.
func (r *Relay) refuse(socket net.Conn, refusal Refusal, fields ...zap.Field) {
	reason := refusals[refusal].reason
	r.metrics.refusals.WithLabelValues(reason).Inc()
	if skipped, due := r.refusals.Due(reason, time.Now()); due {
		if refusal == refusedNetwork { // the caller is told nothing, so only this line can name the field
			fields = append(fields, zap.String("error", refusal.advice()))
		}
		r.options.Log.Warn("the relay has refused a connection", append(fields,
			zap.String("reason", reason), zap.Stringer("from", socket.RemoteAddr()),
			zap.Int("more-since-the-last-line", skipped))...)
	}
}

// callerConn closes without a TLS close_notify alert, which would make a failure look like a clean close by
// the server, and could block.
type callerConn struct {
	*tls.Conn
	end func()
}

// Close implements [net.Conn].
func (c callerConn) Close() error {
	c.end()
	return nil
}
