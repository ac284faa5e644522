package cluster

import (
	"context"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kuberelay/kuberelay/health"
	"github.com/kuberelay/kuberelay/internal/run/resting"
)

// usedFor is how long a server counts as used after it has answered a request.
const usedFor = 10 * time.Second

// usage knows whether clients use a cluster and its servers. rest.go has what follows if they do not.
type usage struct {
	cluster      *Cluster
	gate         *resting.Gate // nil if the cluster never rests
	inUse        func() bool   // see [Options.InUse]
	key          string        // see [Options.Key]
	follows      bool          // see [Options.follows]
	rarelyProbed bool          // see [Options.RarelyProbed]

	used  atomic.Bool          // a request has begun since the last check
	stale atomic.Bool          // a rest has ended, and no attempt has begun since
	woken published[time.Time] // when the last rest has ended
	mu    sync.Mutex           // serialises the beginnings and ends of rests

	attempted  atomic.Bool // an attempt has begun since the last call of waiting
	watchUntil time.Time   // until when waiting looks at the requests; only waiting uses it
}

// note records that a client uses the cluster, which ends a rest.
func (u *usage) note() {
	if !u.used.Load() {
		u.used.Store(true)
	}
	if u.gate.Resting() {
		u.woken.store(time.Now())
		u.stale.Store(true)
		u.rest(false)
	}
}

// justWoken implements [silence.Evidence.Woken].
func (u *usage) justWoken() bool {
	woken := u.woken.load()
	return !woken.IsZero() && !u.gate.Watched && time.Since(woken) < time.Second
}

// attempt implements [proxy.Hooks.Use]. After a rest, a server's state may be hours old.
func (u *usage) attempt(_ context.Context, id string, _ bool) (waited bool) {
	if !u.attempted.Load() {
		u.attempted.Store(true)
	}
	if u.note(); u.stale.Load() && u.stale.Swap(false) {
		u.cluster.group.ProbeNow(id)
	}
	return false
}

// waiting implements [health.Options.Waiting]. It looks at the requests only while one may be
// waiting, because there may be thousands of streams.
func (u *usage) waiting(longer time.Duration) (ids []string) {
	c, now := u.cluster, time.Now()
	attempted := u.attempted.Swap(false)
	if !attempted && u.watchUntil.IsZero() {
		return nil
	}
	for _, stalled := range c.hooks.Stalled(longer) {
		if stalled.Cluster == c.name {
			ids = append(ids, stalled.ID)
		}
	}
	if attempted || len(ids) > 0 {
		u.watchUntil = now.Add(2 * longer)
	} else if now.After(u.watchUntil) {
		u.watchUntil = time.Time{}
	}
	if len(ids) > 0 && c.router.relay != nil {
		// Peers are asked only when no direct route works, so the others are of interest too.
		return slices.DeleteFunc(c.IDs(), func(id string) bool { return !slices.Contains(ids, id) && c.group.State(id) != health.Ready })
	}
	return ids
}

// spares implements [health.Options.Unused]. In a service, only the addresses of a name are spared,
// because they usually lead to one gateway.
func (u *usage) spares(id string) bool {
	c := u.cluster
	m := c.member(id)
	ofName := m != nil && m.address != "" && !m.relayed() && c.config.Load().HealthCheck.Interval == health.DefaultConfig().Interval
	_, passed := c.group.Contact(id)
	return (u.rarelyProbed || ofName) && time.Since(passed) > usedFor && !c.busy(id)
}
