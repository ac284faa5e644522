package connlimit

import "sync/atomic"

// budget counts what the limiters that share file descriptors use together.
type budget struct {
	conns, requests atomic.Int64
	pending         atomic.Int64 // see [Limiter.AddPending]
}

var processBudget budget

// counter is one limiter's part of a count of its budget.
type counter struct {
	own atomic.Int64
	all *atomic.Int64
}

func (c *counter) Add(n int64) {
	c.own.Add(n)
	c.all.Add(n)
}

func (c *counter) Load() int64 { return c.own.Load() }

// others is the part of all other counters.
func (c *counter) others() int64 { return c.all.Load() - c.own.Load() }

// Shared is [New] for a listener. All listeners of the process draw on one budget, which follows from
// the limit on file descriptors.
func Shared(refused func(Reason, Peer)) *Limiter {
	return processBudget.newLimiter(capacity(descriptors()), maxRoom, refused)
}

// share is how much one limiter may have of what the others leave. The rest keeps them usable during a
// flood at this one.
func share(left int64) int64 { return max(left-left/8, minRoom) }

// Limit is how many connections, and how many requests in flight, there may be at present.
func (c *Limiter) Limit() int {
	others := max(c.n.others(), c.busy.others()-c.extraStreams.Load()) - c.passed.Load()
	return int(min(c.limit.Load(), share(c.capacity-others)))
}

// AddPassed counts connections that the listener passes on without HTTP. The caller keeps their number
// within [Limiter.Limit].
func (c *Limiter) AddPassed(n int) {
	c.passed.Add(int64(n))
	c.n.all.Add(int64(n))
	c.busy.all.Add(int64(n))
}

// AddPending counts connections whose peer is not known yet, and reports whether there is room for all
// of them. They have a budget of their own, a quarter as large.
func (c *Limiter) AddPending(n int) (fits bool) {
	c.pending.Add(int64(n))
	return c.pending.Load() <= min(c.limit.Load()/4+1, share(c.capacity/4-c.pending.others()))
}
