package frontend

import (
	"errors"
	"io"
	"net"
	"net/netip"
	"slices"
	"time"

	"go.uber.org/zap"

	"github.com/kuberelay/kuberelay/internal/net/connlimit"
	"github.com/kuberelay/kuberelay/internal/net/listen"
	"github.com/kuberelay/kuberelay/internal/net/proxyheader"
	"github.com/kuberelay/kuberelay/internal/run/guard"
)

// headerTimeout bounds the wait for a PROXY header. The specification asks for 3 s, to cover a
// lost packet.
const headerTimeout = 3 * time.Second

var (
	proxyHeaderGuard = guard.At("PROXY header")

	errUnlisted    = errors.New("the connection begins with a PROXY header, but proxyProtocol.from does not have its address")
	errManyHeaders = errors.New("too many connections have not sent their PROXY header yet")
)

// proxyProtocolListener is a listener whose Accept does not return connections from load balancers. It
// reads each one's PROXY header in a separate goroutine, and then serves the connection, so that a slow
// header does not delay other connections.
type proxyProtocolListener struct {
	net.Listener
	front *Listener
}

// Accept implements [net.Listener].
func (b *proxyProtocolListener) Accept() (net.Conn, error) {
	for l := b.front; ; {
		c, err := b.Listener.Accept()
		tcp, ok := c.(*net.TCPConn)
		if !ok || !l.isBalancer(tcp) {
			return c, err
		}
		proxyHeaderGuard.GoIn(&l.accepting, func() {
			if c, ok := l.afterHeader(tcp); ok {
				tcp = nil
				_ = l.serveAll(listen.Single(c)) // always fails, on the second Accept
			}
		}, func() {
			if tcp != nil {
				_ = tcp.Close() // nothing was served on it
			}
		})
	}
}

// isBalancer reports whether a connection has to begin with a PROXY header.
func (l *Listener) isBalancer(c *net.TCPConn) bool {
	settings := l.service.Load().Config.ProxyProtocol
	from, _ := c.RemoteAddr().(*net.TCPAddr)
	return settings != nil && slices.ContainsFunc(settings.From, func(text string) bool {
		network, _ := netip.ParsePrefix(text) // an invalid one contains nothing
		return network.Contains(from.AddrPort().Addr().Unmap().WithZone(""))
	})
}

// afterHeader reads a connection's PROXY header, and returns the connection to serve.
func (l *Listener) afterHeader(c *net.TCPConn) (_ net.Conn, ok bool) {
	defer l.limiter.AddPending(-1)
	if !l.limiter.AddPending(1) {
		l.refuseHeader(c.RemoteAddr(), errManyHeaders)
		return nil, false
	}
	_ = c.SetDeadline(time.Now().Add(headerTimeout)) // fails on a closed connection, as the read does
	source, err := proxyheader.Read(c)
	missing, isMissing := errors.AsType[*proxyheader.MissingError](err)
	servedSelfTest := isMissing && serveSelfTest(c, missing.Start)
	if servedSelfTest || errors.Is(err, proxyheader.ErrLeft) {
		return nil, false
	}
	if err != nil {
		l.refuseHeader(c.RemoteAddr(), err)
		return nil, false
	}
	_ = c.SetDeadline(time.Time{})
	if source == nil {
		return &proxyheader.Conn{TCPConn: c, Source: c.RemoteAddr()}, true
	}
	return &proxyheader.Conn{TCPConn: c, Source: source}, true
}

// serveSelfTest responds to the request for systemd's watchdog, which comes from a listed address if the load
// balancer is on this machine. It reports whether the connection has begun with that request.
func serveSelfTest(c net.Conn, start [5]byte) bool {
	if string(start[:]) != listen.SelfTest[:len(start)] {
		return false
	}
	rest := make([]byte, len(listen.SelfTest)-len(start))
	if n, _ := c.Read(rest); string(rest[:n]) != listen.SelfTest[len(start):] {
		return false
	}
	_, _ = io.WriteString(c, "HTTP/1.1 400 Bad Request\r\nConnection: close\r\n\r\n") // on error, the client has left
	return true
}

// refuseHeader counts and logs a connection that is closed because of its PROXY header.
func (l *Listener) refuseHeader(from net.Addr, why error) {
	l.refusedHeaders.Add(1)
	if _, due := l.refusals.Due("PROXY "+connlimit.Host(from).String(), time.Now()); due {
		l.log.Warn("refusing a connection: proxyProtocol.from must list exactly the load balancers that send the PROXY protocol",
			zap.String("listener", l.Config().Name), zap.Stringer("peer", from), zap.Error(why))
	}
}
