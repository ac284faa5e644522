package listen

import (
	"context"
	"net"
	"slices"
)

// SelfTest is the request by which kuberelay checks that a listener of its own answers. It is refused
// because it names no host: it needs a connection that is accepted and served, and leaves nothing in
// audit logs and metrics. A TLS listener refuses it as well.
const SelfTest = "GET / HTTP/1.1\r\nConnection: close\r\n\r\n"

// Reaches reports whether a connection from this host to host:port would arrive at a bound address.
// The host is looked up only if the ports are the same; if that fails, the answer is false.
func Reaches(ctx context.Context, target string, bound net.Addr) bool {
	if !hasPort(ctx, target, bound) {
		return false
	}
	tcp := bound.(*net.TCPAddr)
	host, _, _ := net.SplitHostPort(target)
	ips, _ := net.DefaultResolver.LookupIP(ctx, "ip", host)
	return slices.ContainsFunc(ips, func(ip net.IP) bool { return ip.Equal(tcp.IP) || tcp.IP.IsUnspecified() && isLocal(ip) })
}

func isLocal(ip net.IP) bool {
	own, _ := net.InterfaceAddrs() // without them, only loopback addresses are known
	return ip.IsLoopback() || slices.ContainsFunc(own, func(a net.Addr) bool {
		network, ok := a.(*net.IPNet)
		return ok && network.IP.Equal(ip)
	})
}
