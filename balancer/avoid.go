package balancer

import (
	"sync"
	"sync/atomic"
	"time"

	"github.com/kuberelay/kuberelay/internal/run/backoff"
)

// A member that fails some requests loses its clients, and then shows no more errors. So the pool avoids it for
// a time: no client moves to it by choice. Failover and retries still use it.

const (
	// avoidFor is the usual period. The delay of a fail-back never grows, because the other members may be far away.
	avoidFor = 10 * time.Minute
	// After [RepeatedErrors], the period for rebalancing quadruples up to maxAvoidFor. It starts over once the
	// member has been available to clients for avoidResetAfter.
	maxAvoidFor     = 160 * time.Minute
	avoidResetAfter = time.Hour
)

// AvoidReason is a reason for [Pool.Avoid].
type AvoidReason uint8

const (
	// ClientLeft means that a client has left the member after errors that it has not caused itself.
	ClientLeft AvoidReason = iota
	// RepeatedErrors means that the member has failed many requests, or many clients, that another has served.
	RepeatedErrors
	// rebound means that a client has left the member, perhaps for an error of its own. That delays no fail-back.
	rebound
)

// avoidance records until when a member is avoided. Its times use the pool's clock.
type avoidance struct {
	rebalanceAfter, failBackAfter atomic.Int64

	mu         sync.Mutex // serialises changes, and guards the rest
	doublings  int
	backoffEnd time.Duration // of the latest period for RepeatedErrors; zero if there was none
}

// add returns the time until which no client is rebalanced to the member.
func (a *avoidance) add(why AvoidReason, now time.Duration) time.Duration {
	a.mu.Lock()
	defer a.mu.Unlock()
	if why != rebound {
		a.failBackAfter.Store(int64(now + avoidFor))
	}
	if why == RepeatedErrors {
		a.backOff(now)
	}
	until := max(now+avoidFor, a.backoffEnd)
	a.rebalanceAfter.Store(int64(until))
	return until
}

// backOff renews a running period, or begins a longer one. a.mu is held.
func (a *avoidance) backOff(now time.Duration) {
	if a.backoffEnd == 0 || now >= a.backoffEnd+avoidResetAfter {
		a.doublings = 0
	} else if now >= a.backoffEnd {
		a.doublings += 2
	}
	a.backoffEnd = now + backoff.Exponential(avoidFor, maxAvoidFor, a.doublings)
}

func (a *avoidance) end() {
	a.mu.Lock()
	defer a.mu.Unlock()
	a.rebalanceAfter.Store(0)
	a.failBackAfter.Store(0)
	a.backoffEnd = 0
}

// avoided reports whether no client should move to the member to even out the load.
func (m *member) avoided(now time.Duration) bool {
	return now < time.Duration(m.avoidance.rebalanceAfter.Load())
}

// delaysFailBack reports whether the member is preferred, but clients should not return to it yet.
func (e *entry[T]) delaysFailBack(now time.Duration) bool {
	return e.preferred && now < time.Duration(e.avoidance.failBackAfter.Load())
}

// Avoid keeps the sticky policy from moving clients back to a member. It returns for how long none moves there
// to even out the load.
func (p *Pool[T]) Avoid(id string, why AvoidReason) time.Duration {
	e := find(p.current.Load().entries, id)
	if e == nil {
		return 0
	}
	now := p.clock.now()
	return e.avoidance.add(why, now) - now
}

// StopAvoiding undoes the effect of [Pool.Avoid] and [Pool.Rebind] on a member that has been repaired.
func (p *Pool[T]) StopAvoiding(id string) {
	if e := find(p.current.Load().entries, id); e != nil {
		e.avoidance.end()
	}
}
