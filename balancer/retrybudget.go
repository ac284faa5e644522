package balancer

import (
	"sync"
	"sync/atomic"
	"time"
)

// The budget's window, and the retries per second that are always allowed, even
// without traffic.
const (
	budgetSeconds = 10
	budgetWindow  = budgetSeconds * time.Second
	budgetFloor   = 3
)

// Claim limits one client's part of a pool's retry budget. The client may retry the configured
// share of its own requests, and may use half of the retries that are always allowed. So a client
// whose requests fail everywhere cannot use up the retries of other clients. The zero value is
// ready to use. A Claim must not be copied, or used with several pools.
type Claim struct {
	requests, retries [budgetSeconds]bucket

	uncredited atomic.Int64 // requests that have not been credited to hedges yet
	hedges     float64      // the client's hedge tokens; guarded by the budget's mutex
}

// budget bounds retries to a share of the requests of the last ten seconds.
type budget struct {
	requests   window
	uncredited atomic.Int64 // requests that have not been credited to the hedge budget yet

	mu      sync.Mutex // serialises the calls of take and hedge
	retries window     // includes hedges
	hedges  float64    // available hedge tokens; guarded by mu
	share   float64    // guarded by mu
}

func newBudget(share float64) budget {
	return budget{share: share, requests: newWindow(budgetWindow), retries: newWindow(budgetWindow)}
}

// setShare sets the fraction of requests that may be retried.
func (b *budget) setShare(share float64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.share = share
}

// count counts a request, also in the client's claim if c is not nil.
func (b *budget) count(now time.Duration, c *Claim) {
	b.requests.add(now)
	b.uncredited.Add(1)
	if c != nil {
		window(c.requests[:]).add(now)
		c.uncredited.Add(1)
	}
}

// The parts of the budget up to which a retry may use it.
const (
	wholeBudget = 1.0
	spareBudget = 0.5
)

// Retry takes one retry from the budget, and returns false if the budget is exhausted. c is the
// client's claim, or nil. Set exempt if no upstream has processed the request: such a retry adds no
// load, and is always allowed.
func (p *Pool[T]) Retry(exempt bool, c *Claim) bool {
	return exempt || p.budget.take(p.clock.now(), c, wholeBudget)
}

// SpareRetry is [Pool.Retry] for a retry that is less likely to help. It returns false once half of the
// budget or of the claim is used, so that the rest remains for other retries.
func (p *Pool[T]) SpareRetry(c *Claim) bool { return p.budget.take(p.clock.now(), c, spareBudget) }

// HasSpareRetry reports whether [Pool.SpareRetry] would now return true.
func (p *Pool[T]) HasSpareRetry(c *Claim) bool {
	p.budget.mu.Lock()
	defer p.budget.mu.Unlock()
	return p.budget.allows(p.clock.now(), c, spareBudget)
}

// take counts a retry and returns true, if the budget allows it.
func (b *budget) take(now time.Duration, c *Claim, part float64) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.takeLocked(now, c, part)
}

// takeLocked is take for a caller that holds the lock.
func (b *budget) takeLocked(now time.Duration, c *Claim, part float64) bool {
	if !b.allows(now, c, part) {
		return false
	}
	b.retries.add(now)
	if c != nil {
		window(c.retries[:]).add(now)
	}
	return true
}

// minHedgeBurst is the minimum capacity of the token bucket for hedges.
const minHedgeBurst = 10

// reservedHedges is the number of pool tokens reserved for clients that have tokens of their own, so
// that one client with many slow reads cannot starve the others.
const reservedHedges = minHedgeBurst / 2

// hedge is like take, but also needs a token from a token bucket. Each request adds share tokens, so
// hedges never exceed that fraction of all requests, rounded up. The bucket holds the tokens of the
// last ten seconds, or minHedgeBurst if that is more.
func (b *budget) hedge(now time.Duration, share float64, c *Claim) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	burst := max(minHedgeBurst, share*float64(b.requests.sum(now)))
	b.hedges = min(b.hedges+share*float64(b.uncredited.Swap(0)), burst)
	const rounding = 1e-9
	if c != nil {
		clientBurst := max(reservedHedges, share*float64(window(c.requests[:]).sum(now)))
		c.hedges = min(c.hedges+share*float64(c.uncredited.Swap(0)), clientBurst)
	}
	reserved := c != nil && c.hedges < rounding && b.hedges <= reservedHedges
	if reserved || b.hedges < rounding || !b.takeLocked(now, c, wholeBudget) {
		return false
	}
	b.hedges--
	if c != nil && c.hedges >= rounding {
		c.hedges--
	}
	return true
}

// allows reports whether less than the given part of both the budget and the optional claim is used. The
// caller holds the lock.
func (b *budget) allows(now time.Duration, c *Claim, part float64) bool {
	const minRetries = budgetFloor * budgetSeconds
	within := func(requests, retries window, floor float64) bool {
		return float64(retries.sum(now)) < part*(b.share*float64(requests.sum(now))+floor)
	}
	return within(b.requests, b.retries, minRetries) && (c == nil || within(c.requests[:], c.retries[:], minRetries/2))
}
