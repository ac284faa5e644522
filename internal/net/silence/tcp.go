package silence

import (
	"net"
	"time"

	"github.com/kuberelay/kuberelay/internal/net/rawio"
)

// LimitTCP makes the kernel close a connection whose peer acknowledges nothing for [Limit]. This
// detects the loss of a single connection, which health probes cannot see. It ignores connections that
// are not TCP.
func LimitTCP(c net.Conn) {
	const interval = 5 * time.Second
	if tcp := underlyingTCP(c); tcp != nil {
		// Best effort: the connection is usable without these options.
		_ = tcp.SetKeepAliveConfig(net.KeepAliveConfig{
			Enable: true, Idle: 2 * interval, Interval: interval, Count: int(Limit/interval) - 2,
		})
		setUserTimeout(tcp, Limit)
	}
}

// AllowBackpressure lets the peer stop reading for any length of time. After [LimitTCP], Linux
// also closes a connection whose receive window stays full, although the peer is alive.
func AllowBackpressure(c net.Conn) {
	if tcp := underlyingTCP(c); tcp != nil {
		setUserTimeout(tcp, 0)
	}
}

// KeepAlive sets the time before a connection's first keep-alive probe, as [net.Dialer.KeepAlive]
// does: 0 is 15 s, and a negative time switches the probes off.
func KeepAlive(c net.Conn, idle time.Duration) {
	if tcp := underlyingTCP(c); tcp != nil {
		_ = tcp.SetKeepAliveConfig(net.KeepAliveConfig{Enable: idle >= 0, Idle: idle}) // best effort
	}
}

// SourceUnchanged reports whether a new connection to c's peer would have the same source IP address
// as c. After a change of network or VPN it would not, and c is probably dead. No packet is sent.
//
// The result is false for a connection that is not TCP, unless it has this method itself.
func SourceUnchanged(c net.Conn) bool {
	switch c := rawio.Unwrap(c).(type) {
	case interface{ SourceUnchanged() bool }:
		return c.SourceUnchanged()
	case *net.TCPConn:
		local, _ := c.LocalAddr().(*net.TCPAddr)
		remote, _ := c.RemoteAddr().(*net.TCPAddr)
		route, err := net.DialUDP("udp", nil, (*net.UDPAddr)(remote))
		if err != nil {
			return false
		}
		source, _ := route.LocalAddr().(*net.UDPAddr)
		_ = route.Close() // nothing was sent
		return source.AddrPort().Addr().Unmap() == local.AddrPort().Addr().Unmap()
	}
	return false
}

// underlyingTCP returns the TCP connection beneath TLS and other wrappers, or nil if there is none.
func underlyingTCP(c net.Conn) *net.TCPConn {
	tcp, _ := rawio.Unwrap(c).(*net.TCPConn)
	return tcp
}
