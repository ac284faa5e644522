package listen

import (
	"context"
	"net"
	"slices"
)

// SelfTest is the request by which kuberelay checks that one of its listeners responds. It has no Host
// header, so every listener refuses it, with or without TLS. The refusal shows that connections are accepted
// and served, and leaves no trace in audit logs and metrics.
const SelfTest = "GET / HTTP/1.1\r\nConnection: close\r\n\r\n"

// Reaches reports whether a connection from this host to host:port would arrive at a bound address. The host
// is looked up only if the ports are the same; if that fails, the result is false.
func Reaches(ctx context.Context, target string, bound net.Addr) bool {
	if !hasPort(ctx, target, bound) {
		return false
	}
	tcp := bound.(*net.TCPAddr)
	host, _, _ := net.SplitHostPort(target)
	ips, _ := net.DefaultResolver.LookupIP(ctx, "ip", host)
	return slices.ContainsFunc(ips, func(ip net.IP) bool {
		if ip.IsUnspecified() { // such a connection goes to loopback
			return tcp.IP.IsUnspecified() || tcp.IP.Equal(net.IPv4(127, 0, 0, 1)) || tcp.IP.Equal(net.IPv6loopback)
		}
		if ip.Equal(tcp.IP) {
			return true
		}
		return tcp.IP.IsUnspecified() && isLocal(ip)
	})
}

func isLocal(ip net.IP) bool {
	own, _ := net.InterfaceAddrs() // without them, only loopback addresses are known
	return ip.IsLoopback() || slices.ContainsFunc(own, func(a net.Addr) bool {
		network, ok := a.(*net.IPNet)
		return ok && network.IP.Equal(ip)
	})
}
