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

// Claim bounds one client's part of a pool's retry budget: the share of its own requests,
// and half of the retries that are always allowed. So a client whose requests fail
// everywhere cannot use up the share of others. The zero value is ready; it must not be
// copied.
type Claim struct{ requests, retries [budgetSeconds]bucket }

// budget bounds retries to a share of the requests of the last ten seconds.
type budget struct {
	requests   window
	uncredited atomic.Int64 // requests that have not been added to hedges yet

	mu      sync.Mutex // one take at a time
	retries window     // hedges included
	hedges  float64    // how many may be sent; guarded by mu
	share   float64    // guarded by mu
}

func newBudget(share float64) budget {
	return budget{share: share, requests: newWindow(budgetWindow), retries: newWindow(budgetWindow)}
}

// allow sets the share.
func (b *budget) allow(share float64) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.share = share
}

// count counts a request, which may be of a client with a claim.
func (b *budget) count(now time.Duration, c *Claim) {
	b.requests.add(now)
	b.uncredited.Add(1)
	if c != nil {
		window(c.requests[:]).add(now)
	}
}

// take counts a retry, if the budget has one left, and so has the claim, if any.
func (b *budget) take(now time.Duration, c *Claim) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.takeLocked(now, c)
}

// takeLocked is take for a caller that holds the lock.
func (b *budget) takeLocked(now time.Duration, c *Claim) bool {
	const always = budgetFloor * budgetSeconds
	if !b.left(b.requests, b.retries, always, now) || c != nil && !b.left(c.requests[:], c.retries[:], always/2, now) {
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

// hedge is take for a request's second upstream. Each request earns share of a hedge, so that
// hedges never exceed that share of all requests, rounded up. No more is saved up than the
// requests of the last ten seconds have earned, or savedHedges.
func (b *budget) hedge(now time.Duration, share float64, c *Claim) bool {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.hedges = min(b.hedges+share*float64(b.uncredited.Swap(0)), max(savedHedges, share*float64(b.requests.sum(now))))
	const rounding = 1e-9
	if b.hedges < rounding || !b.takeLocked(now, c) {
		return false
	}
	b.hedges--
	return true
}

// left reports whether the given number of requests allows one more retry. The caller holds the
// lock.
func (b *budget) left(requests, retries window, always float64, now time.Duration) bool {
	return float64(retries.sum(now)) < b.share*float64(requests.sum(now))+always
}
