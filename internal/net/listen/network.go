package listen

import (
	"context"
	"net"
)

// Network opens listeners in place of [net.Listen]. Tests on a simulated clock need one that is in memory.
type Network func(network, address string) (net.Listener, error)

type networkKey struct{}

// WithNetwork returns a context with which [Listen] and [TCP] use n, and ignore their options. A nil n selects
// real sockets.
func WithNetwork(ctx context.Context, n Network) context.Context {
	return context.WithValue(ctx, networkKey{}, n)
}

// NetworkOf returns the argument of [WithNetwork], or nil.
func NetworkOf(ctx context.Context) Network {
	n, _ := ctx.Value(networkKey{}).(Network)
	return n
}

// TCP opens a TCP listener with Go's default options.
func TCP(ctx context.Context, address string) (net.Listener, error) {
	if n := NetworkOf(ctx); n != nil {
		return n("tcp", address)
	}
	return new(net.ListenConfig).Listen(ctx, "tcp", address)
}
