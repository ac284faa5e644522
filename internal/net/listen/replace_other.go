//go:build !linux

package listen

import (
	"context"
	"net"
)

// listenTCP opens a TCP socket. These systems let a wildcard address and a specific one have
// the same port without further options.
func listenTCP(ctx context.Context, config net.ListenConfig, address string, _ []net.Listener) (net.Listener, error) {
	return config.Listen(ctx, "tcp", address)
}
