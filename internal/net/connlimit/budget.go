package connlimit

import "sync/atomic"

// budget holds the total usage of all limiters that share the process's file descriptors.
type budget struct {
	conns, requests atomic.Int64
	pending         atomic.Int64 // see [Limiter.AddPending]
}

var processBudget budget

// counter tracks one limiter's usage, and adds each change to the budget's total.
type counter struct {
	own atomic.Int64
	all *atomic.Int64
}

func (c *counter) Add(n int64) {
	c.own.Add(n)
	c.all.Add(n)
}

func (c *counter) Load() int64 { return c.own.Load() }

// others returns the combined usage of the other limiters.
func (c *counter) others() int64 { return c.all.Load() - c.own.Load() }

// Shared is [New] for a listener. All listeners of the process draw on one budget, which follows from
// the limit on file descriptors.
func Shared(refused func(Reason, Peer)) *Limiter {
	return processBudget.newLimiter(capacity(descriptors()), maxLimit, refused)
}

// share returns how much one limiter may use of the capacity that the others are not using: seven eighths,
// and at least minLimit. The remainder keeps the other listeners usable while this one is flooded.
func share(left int64) int64 { return max(left-left/8, minLimit) }

// Limit returns the current maximum, which applies separately to connections and to requests in flight. It
// can shrink as other limiters use more of the budget.
func (c *Limiter) Limit() int {
	others := max(c.n.others(), c.busy.others()-c.extraStreams.Load()) - c.passed.Load()
	return int(min(c.limit.Load(), share(c.capacity-others)))
}

// AddPassed adds n to the number of passthrough connections, which the listener forwards without parsing
// HTTP. The caller keeps their number within [Limiter.Limit].
func (c *Limiter) AddPassed(n int) {
	c.passed.Add(int64(n))
	c.n.all.Add(int64(n))
	c.busy.all.Add(int64(n))
}

// AddPending adds n to the number of connections whose peer is not known yet, such as before a PROXY
// protocol header. It reports whether they all fit in their separate budget, a quarter of the main one.
func (c *Limiter) AddPending(n int) (fits bool) {
	c.pending.Add(int64(n))
	return c.pending.Load() <= min(c.limit.Load()/4+1, share(c.capacity/4-c.pending.others()))
}
