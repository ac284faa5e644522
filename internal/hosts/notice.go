package hosts

import (
	"context"
	"sync/atomic"
	"time"
)

const (
	// noticeTime is longer than the longest default interval between two probes, 2.4 s.
	// docs/hosts.md tells operators to have load balancers notice within that time too.
	noticeTime = 3 * time.Second
	// probedWithin is how old the last probe may be for its client to count as present.
	probedWithin = 2 * noticeTime
)

// Notice lets a stopping host tell its clients before it closes its listeners. A write that is
// sent while its connection is being closed is lost, and cannot be repeated. The zero value is
// ready.
type Notice struct{ probed atomic.Pointer[time.Time] }

// Probed notes a client's probe.
func (n *Notice) Probed() {
	now := time.Now()
	n.probed.Store(&now)
}

// Wait returns when every client has had time to probe again, or immediately if no client probes.
func (n *Notice) Wait(ctx context.Context) {
	if last := n.probed.Load(); last == nil || time.Since(*last) > probedWithin {
		return
	}
	AwaitHealthChecks(ctx, time.Now())
}

// AwaitHealthChecks returns when proxies and load balancers have had time to check this host after a change. It
// leaves half of the time until ctx's deadline to the caller's remaining work.
func AwaitHealthChecks(ctx context.Context, changed time.Time) {
	wait := time.Until(changed.Add(noticeTime))
	if deadline, ok := ctx.Deadline(); ok {
		wait = min(wait, time.Until(deadline)/2)
	}
	if wait <= 0 {
		return
	}
	timer := time.NewTimer(wait)
	defer timer.Stop()
	select {
	case <-timer.C:
	case <-ctx.Done():
	}
}
