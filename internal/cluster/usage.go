package cluster

import (
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kuberelay/kuberelay/health"
	"github.com/kuberelay/kuberelay/internal/run/idle"
)

// recentUse is how long a server counts as used after it has responded to a request.
const recentUse = 10 * time.Second

// longWait is how long a request may wait for its response headers before a test of its server is due.
const longWait = time.Second

// wakeTime is how long after idle mode the states of the servers may still be those from before it.
const wakeTime = time.Second

// usage tracks whether clients use a cluster and its servers. It controls idle mode: see idle.go.
type usage struct {
	cluster           *Cluster
	gate              *idle.Gate  // nil if idle mode is disabled
	inUse             func() bool // see [Options.InUse]
	key               string      // see [Options.Key]
	followsKubeconfig bool        // see [Options.followsKubeconfig]
	rarelyProbed      bool        // see [Options.RarelyProbed]

	used  atomic.Bool               // a request has begun since the last check
	stale atomic.Bool               // idle mode has ended, and no attempt has begun since
	woken atomic.Pointer[time.Time] // when idle mode last ended
	mu    sync.Mutex                // serialises setIdle

	attempted atomic.Bool // an attempt has begun since the last call of stalledUpstreams
	scanUntil time.Time   // stalledUpstreams scans the requests until this time; nothing else uses it
}

// markUsed records that a client uses the cluster, and leaves idle mode.
func (u *usage) markUsed() {
	if !u.used.Load() {
		u.used.Store(true)
	}
	if u.gate.Resting() {
		u.woken.Store(new(time.Now()))
		u.stale.Store(true)
		u.setIdle(false)
	}
}

// justWoken reports whether idle mode has ended less than wakeTime ago: see [silence.HealthData.Woken].
// It is always false if gate.Watched is set.
func (u *usage) justWoken() bool {
	woken := u.woken.Load()
	return woken != nil && !u.gate.Watched && time.Since(*woken) < wakeTime
}

// Use implements [forward.Health]. The first attempt after idle mode triggers a probe, because the
// server's state may be hours old. It never waits.
func (c *Cluster) Use(id string) {
	u := &c.usage
	if !u.attempted.Load() {
		u.attempted.Store(true)
	}
	u.markUsed()
	if u.stale.Load() && u.stale.Swap(false) {
		c.group.ProbeNow(id)
	}
}

// stalledUpstreams implements [health.Options.Waiting], and makes a test due after a long wait. It scans the
// requests only after a recent attempt or stall, because there may be thousands of streams.
func (u *usage) stalledUpstreams(longer time.Duration) (ids []string) {
	c := u.cluster
	now := time.Now()
	attempted := u.attempted.Swap(false)
	if !attempted && u.scanUntil.IsZero() {
		return nil
	}
	if ids = c.stalled(longer); len(ids) > 0 {
		for _, id := range c.stalled(longWait) {
			c.tests.Suspect(id, "")
		}
	}
	if attempted || len(ids) > 0 {
		u.scanUntil = now.Add(2 * longer)
	} else if now.After(u.scanUntil) {
		u.scanUntil = time.Time{}
	}
	if len(ids) > 0 && c.router.relay != nil {
		// Include the other READY servers, because peers are used only once all direct routes have failed.
		return slices.DeleteFunc(c.IDs(), func(id string) bool {
			return !slices.Contains(ids, id) && c.group.State(id) != health.Ready
		})
	}
	return ids
}

// stalled returns this cluster's upstreams among those of [Hooks.Stalled].
func (c *Cluster) stalled(longer time.Duration) (ids []string) {
	for _, u := range c.hooks.Stalled(longer) {
		if u.Cluster == c.name {
			ids = append(ids, u.ID)
		}
	}
	return ids
}

// isUnused implements [health.Options.Unused]: it reports whether a server may be probed less often.
// Without [Options.RarelyProbed], that applies only to the addresses of a DNS name, which usually lead to
// one gateway.
func (u *usage) isUnused(id string) bool {
	c := u.cluster
	m := c.member(id)
	fromDNS := m != nil && m.address != "" && !m.relayed()
	defaultInterval := c.config.Load().HealthCheck.Interval == health.DefaultConfig().Interval
	_, passed := c.group.Contact(id)
	dnsAtDefaultInterval := fromDNS && defaultInterval
	return (u.rarelyProbed || dnsAtDefaultInterval) && time.Since(passed) > recentUse && !c.busy(id)
}
