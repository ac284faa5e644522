package cluster

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/kuberelay/kuberelay/health"
)

const (
	// restAfter is how long after its last request a cluster begins to rest, give or take restCheck.
	restAfter = 45 * time.Second
	restCheck = 5 * time.Second
	// usedFor is how long a server counts as used after it has answered a request.
	usedFor = 10 * time.Second
)

var errResting = errors.New("no client uses the cluster")

// usage lets a cluster rest while no client uses it: its servers are probed rarely, and its API
// groups are not looked up.
type usage struct {
	cluster *Cluster
	inUse   func() bool // nil if the cluster never rests
	follows bool        // see [Options.follows]

	used    atomic.Bool // a request has begun since the last check
	resting atomic.Bool
	mu      sync.Mutex // serialises the changes of resting

	attempted  atomic.Bool // an attempt has begun since the last call of waiting
	watchUntil time.Time   // until when waiting looks at the requests; only waiting uses it
}

func (u *usage) run(ctx context.Context) error {
	tick := time.NewTicker(restCheck)
	defer tick.Stop()
	for last := time.Now(); ; {
		select {
		case <-ctx.Done():
			return nil
		case now := <-tick.C:
			if u.used.Swap(false) {
				last = now
				u.rest(false) // the request may have begun just as the cluster began to rest
			} else if now.Sub(last) >= restAfter && !u.resting.Load() && !u.inUse() {
				u.rest(true)
				u.cluster.pool.ReturnToPreferred()
			}
		}
	}
}

func (u *usage) rest(on bool) {
	u.mu.Lock()
	defer u.mu.Unlock()
	u.cluster.group.Rest(on)
	u.resting.Store(on)
}

// note records that a client uses the cluster, and reports whether that has ended a rest.
func (u *usage) note() (woke bool) {
	if !u.used.Load() {
		u.used.Store(true)
	}
	if woke = u.resting.Load(); woke {
		u.rest(false)
	}
	return woke
}

// arrive implements [proxy.Hooks.Arrive].
func (u *usage) arrive(context.Context) {
	if u.follows {
		u.cluster.kubeconfig.Refresh()
	}
}

// attempt implements [proxy.Hooks.Use]. After a rest, a server's state may be minutes old.
func (u *usage) attempt(_ context.Context, id string, _ bool) (waited bool) {
	if !u.attempted.Load() {
		u.attempted.Store(true)
	}
	if u.note() {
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
	return (u.inUse != nil || ofName) && time.Since(passed) > usedFor && !c.busy(id)
}
