package listen

import (
	"context"
	"net"
	"slices"
	"strings"
)

// SocketsFor returns the inherited sockets that a listener at address may use, given the addresses of all
// listeners. A socket serves only one listener, and an address wins over systemd:NAME.
func SocketsFor(ctx context.Context, in Inherited, address string, all []string) Inherited {
	name, named := strings.CutPrefix(address, inheritedScheme)
	if !named || in[name] == nil {
		return in
	}
	unclaimed := slices.DeleteFunc(slices.Clone(in[name]), func(l net.Listener) bool { return IsClaimed(ctx, l.Addr(), all) })
	return Inherited{name: unclaimed}
}

// IsClaimed reports whether one of the addresses selects a socket by where it is bound.
func IsClaimed(ctx context.Context, bound net.Addr, addresses []string) bool {
	return slices.ContainsFunc(addresses, func(address string) bool {
		return !strings.HasPrefix(address, inheritedScheme) && Is(ctx, address, bound)
	})
}
