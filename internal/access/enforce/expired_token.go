package enforce

import (
	"context"
	"time"

	"github.com/kuberelay/kuberelay/internal/run/stall"
	"github.com/kuberelay/kuberelay/proxy/accesscontrol"
)

// expiryTick is how often streams are checked for an expired token or certificate of their
// client.
const expiryTick = 250 * time.Millisecond

// WatchExpiry ends watches and other streams when the token or certificate that identified their client
// expires. It returns when ctx ends.
func (e *Enforcer) WatchExpiry(ctx context.Context, pulse stall.Subject) {
	tick := time.NewTicker(expiryTick)
	defer tick.Stop()
	beat := pulse.Beat("expiry of clients")
	defer beat.End()
	for {
		beat.Within(expiryTick)
		select {
		case <-ctx.Done():
			return
		case now := <-tick.C:
			a := e.o.Access.Load()
			e.o.Registry.Revoke(func(c *accesscontrol.Caller) error { return a.ReviewIdentity(c, now) })
		}
	}
}
