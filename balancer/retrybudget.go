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

// take counts a retry and returns true, if both the budget and the optional claim have one left.
func (b *budget) take(now time.Duration, c *Claim) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.takeLocked(now, c)
}

// takeLocked is take for a caller that holds the lock.
func (b *budget) takeLocked(now time.Duration, c *Claim) bool {
	const minRetries = budgetFloor * budgetSeconds
	if !b.hasRetryLeft(b.requests, b.retries, minRetries, now) ||
		c != nil && !b.hasRetryLeft(c.requests[:], c.retries[:], minRetries/2, now) {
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
	if reserved || b.hedges < rounding || !b.takeLocked(now, c) {
		return false
	}
	b.hedges--
	if c != nil && c.hedges >= rounding {
		c.hedges--
	}
	return true
}

// hasRetryLeft reports whether the given number of requests allows one more retry. The caller holds the
// lock.
func (b *budget) hasRetryLeft(requests, retries window, minRetries float64, now time.Duration) bool {
	return float64(retries.sum(now)) < b.share*float64(requests.sum(now))+minRetries
}
