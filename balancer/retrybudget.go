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
	hedges     float64      // what the client has earned and not used; guarded by the budget's mutex
}

// budget bounds retries to a share of the requests of the last ten seconds.
type budget struct {
	requests   window
	uncredited atomic.Int64 // requests that have not been credited to the hedge budget yet

	mu      sync.Mutex // serialises the calls of take and hedge
	retries window     // includes hedges
	hedges  float64    // how many hedges may be sent; guarded by mu
	share   float64    // guarded by mu
}

func newBudget(share float64) budget {
	return budget{share: share, requests: newWindow(budgetWindow), retries: newWindow(budgetWindow)}
}

// allow sets the share of requests that may be retried.
func (b *budget) allow(share float64) {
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
	const always = budgetFloor * budgetSeconds
	if !b.hasRetryLeft(b.requests, b.retries, always, now) || c != nil && !b.hasRetryLeft(c.requests[:], c.retries[:], always/2, now) {
		return false
	}
	b.retries.add(now)
	if c != nil {
		window(c.retries[:]).add(now)
	}
	return true
}

// savedHedges is how many hedges can be saved up, however little traffic there is.
const savedHedges = 10

// reservedHedges is how many of the saved hedges are kept for clients that have earned one. A client
// whose reads are all late can therefore not use up the hedges of the others.
const reservedHedges = savedHedges / 2

// hedge is like take, but for a hedge. Each request earns the fraction share of a hedge, so hedges
// never exceed that share of all requests, rounded up. Unused hedges are saved up to the amount
// that the last ten seconds have earned, or up to savedHedges if that is more.
func (b *budget) hedge(now time.Duration, share float64, c *Claim) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.hedges = min(b.hedges+share*float64(b.uncredited.Swap(0)), max(savedHedges, share*float64(b.requests.sum(now))))
	const rounding = 1e-9
	if c != nil {
		c.hedges = min(c.hedges+share*float64(c.uncredited.Swap(0)), max(reservedHedges, share*float64(window(c.requests[:]).sum(now))))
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
func (b *budget) hasRetryLeft(requests, retries window, always float64, now time.Duration) bool {
	return float64(retries.sum(now)) < b.share*float64(requests.sum(now))+always
}
