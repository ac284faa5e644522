package forward

import (
	"context"
	"time"
)

// ProbeHooks let a request wait for health checks that are about to finish. Each hook may be nil.
type ProbeHooks struct {
	// AwaitBeforeSession is called before an exec session or a port forward begins at an upstream. It reports
	// whether it has waited, in which case the upstream is chosen again.
	AwaitBeforeSession func(ctx context.Context, upstream string) (waited bool)
	// AwaitFirst waits until done returns true, all servers have been probed once, or patience is used up.
	AwaitFirst func(ctx context.Context, waitLimit time.Duration, done func() bool)
}

// SetProbeHooks sets a cluster's hooks. Call it before the first request.
func SetProbeHooks(c *Cluster, h ProbeHooks) { c.probes = h }
