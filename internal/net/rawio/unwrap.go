package rawio

import (
	"iter"
	"net"
)

// maxLayers ends the search in a connection that wraps itself.
const maxLayers = 16

// Layers yields c, and then each connection beneath it. A layer names the next one with a method like
// [crypto/tls.Conn.NetConn].
func Layers(c net.Conn) iter.Seq[net.Conn] {
	return func(yield func(net.Conn) bool) {
		layer := c
		for range maxLayers {
			if !yield(layer) {
				return
			}
			wrapper, ok := layer.(interface{ NetConn() net.Conn })
			if !ok {
				return
			}
			layer = wrapper.NetConn()
		}
	}
}

// Unwrap returns the last of a connection's [Layers].
func Unwrap(c net.Conn) (last net.Conn) {
	for layer := range Layers(c) {
		last = layer
	}
	return last
}
