package passthrough

import (
	"context"
	"errors"
	"net"
	"slices"
	"sync/atomic"

	"github.com/kuberelay/kuberelay/internal/net/listen"
)

// A server's address can be a listener of the same cluster, as in kubeadm's admin.conf on the host that
// is the controlPlaneEndpoint. Names and virtual IPs move, so each dial checks the address it has resolved.

var errLoop = errors.New("the address is kuberelay's own listener")

// loopCheck is in the context of one dial, under loopKey.
type loopCheck struct {
	listeners []net.Addr
	looped    atomic.Bool
}

type loopKey struct{}

// withLoopCheck returns the context for one dial.
func (c *connection) withLoopCheck() context.Context {
	// The client's own target also covers a local address that no interface has.
	return context.WithValue(c.ctx, loopKey{}, &loopCheck{listeners: append(c.settings.Listeners(), c.client.LocalAddr())})
}

// CheckLoop returns an error if ctx belongs to a call of [Cluster.Dial], and a connection to address
// (host:port) would arrive at one of the cluster's listeners.
func CheckLoop(ctx context.Context, address string) error {
	check, ok := ctx.Value(loopKey{}).(*loopCheck)
	if !ok || !slices.ContainsFunc(check.listeners, func(l net.Addr) bool { return listen.Reaches(ctx, address, l) }) {
		return nil
	}
	check.looped.Store(true)
	return errLoop
}

// Looped reports whether [CheckLoop] has refused an address for ctx. The dial's error may not show that,
// because it is about only one of a name's addresses.
func Looped(ctx context.Context) bool {
	check, ok := ctx.Value(loopKey{}).(*loopCheck)
	return ok && check.looped.Load()
}
