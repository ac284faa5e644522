package cluster

import (
	"context"
	"time"

	"github.com/kuberelay/kuberelay/internal/run/wake"
)

// firstProbesTime is how long after the start the first probes of a nearby cluster have finished.
const firstProbesTime = 500 * time.Millisecond

// AwaitBeforeSession implements [forward.Probes]. A host may have been drained during idle
// mode. It would still serve the session, which would then delay the drain, or end with the host.
func (c *Cluster) AwaitBeforeSession(ctx context.Context, id string) (waited bool) {
	if !c.usage.justWoken() || !c.hosts.upstreams.Is(id) {
		return false
	}
	woken := *c.usage.woken.Load()
	ctx, cancel := context.WithDeadline(ctx, woken.Add(wakeTime))
	defer cancel()
	return c.group.AwaitProbe(ctx, id, woken)
}

// AwaitFirstProbes implements [forward.Probes]. The first probes need new connections and an
// identity check, so they get firstProbesTime even if the caller has a shorter limit. An unreachable address must not
// delay the caller for longer.
func (c *Cluster) AwaitFirstProbes(ctx context.Context, waitLimit time.Duration, done func() bool) {
	wait := waitLimit
	if started := c.started.Load(); started != nil {
		wait = max(wait, time.Until(started.Add(firstProbesTime)))
	}
	ctx, cancel := context.WithTimeout(ctx, wait)
	defer cancel()
	for {
		changed := c.progress.next()
		pending := c.hasUnprobedServer()
		if done() || !pending || !wake.Sleep(ctx, changed, nil) {
			return
		}
	}
}

// hasUnprobedServer reports whether any server has no state of its own yet.
func (c *Cluster) hasUnprobedServer() bool {
	c.members.mu.Lock()
	defer c.members.mu.Unlock()
	for _, m := range c.members.all() {
		if !m.announced && !m.retained {
			return true
		}
	}
	return false
}
