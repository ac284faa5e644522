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
	// otherWait is how long the other servers then have to show that they are better.
	otherWait = 500 * time.Millisecond
	// pingWait is how long a server has to answer a ping that stands in for a probe.
	pingWait = 300 * time.Millisecond
)

var errResting = errors.New("no client uses the cluster")

// usage lets a cluster rest while no client uses it: its servers are probed rarely, and its API
// groups are not looked up.
type usage struct {
	cluster *Cluster
	inUse   func() bool // nil if the cluster never rests

	used    atomic.Bool // a request has begun since the last check
	resting atomic.Bool
	woken   published[time.Time] // when the cluster last stopped resting
	mu      sync.Mutex           // serialises the changes of resting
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
			}
		}
	}
}

func (u *usage) rest(on bool) {
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.resting.Load() && !on {
		u.woken.store(time.Now())
	}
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

// attempt implements [proxy.Hooks.Use]. After a rest, a server's state may be minutes old. A read
// can still move if the server has frozen meanwhile. A write cannot, so it waits for a probe.
func (u *usage) attempt(ctx context.Context, id string, write bool) (waited bool) {
	c := u.cluster
	if u.note() {
		c.group.ProbeNow(id)
	}
	woken, m := u.woken.load(), c.member(id)
	if !write || woken.IsZero() || m == nil || c.pool.Eligible() < 2 || c.group.State(id) != health.Ready {
		return false
	}
	// A probe may need long for its connection. The answer to a ping then takes its place.
	m.upstream.Heard(woken)
	prompt, cancel := context.WithTimeout(ctx, pingWait)
	defer cancel()
	if waited = c.group.AwaitProbe(prompt, id, woken); prompt.Err() == nil {
		return waited
	}
	if m.upstream.Heard(woken) {
		return false
	}
	// If all servers are slow, the write is no better off elsewhere.
	c.group.ProbeNow("")
	wait := otherWait
	for _, other := range c.IDs() {
		wait = c.group.Evidence(other).Allow(wait)
	}
	slow, cancel := context.WithTimeout(ctx, wait)
	defer cancel()
	if c.group.AwaitProbe(slow, id, woken); slow.Err() == nil {
		return true
	}
	answered := func(s health.Status) bool { return s.State == health.Ready && !s.LastProbe.Before(woken) }
	return slices.ContainsFunc(c.group.Snapshot(), answered) && c.group.AwaitProbe(ctx, id, woken)
}

// spares implements [health.Options.Unused].
func (u *usage) spares(id string) bool {
	_, passed := u.cluster.group.Contact(id)
	return u.inUse != nil && time.Since(passed) > usedFor && !u.cluster.busy(id)
}
