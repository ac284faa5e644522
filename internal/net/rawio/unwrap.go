package rawio

import "net"

// Unwrap returns the connection beneath TLS and every other layer that has a method like
// [crypto/tls.Conn.NetConn].
func Unwrap(c net.Conn) net.Conn {
	for {
		layer, ok := c.(interface{ NetConn() net.Conn })
		if !ok {
			return c
		}
		c = layer.NetConn()
	}
}
