// Package batch makes a busy process handle its requests in batches, as an event loop does.
//
// Left alone, a goroutine parses one request and writes it, and then the next goroutine does the
// same. Each write runs much of the kernel's network code and wakes the receiver, so the next
// request finds the processor's caches cold. If goroutines yield before they write, those that are
// ready parse one after the other, and then write one after the other.
//
// There is little else to tune: under wrk, perf record -g shows no dominant function, and kernel sockets as
// the largest part of the CPU time of kuberelay serve.
//
// Nothing waits for a batch to fill: a goroutine yields only to those that are already runnable.
package batch

import (
	"runtime"
	"sync/atomic"
)

// A yield wakes an idle thread, which adds a third to the CPU time of a lone request. So Yield usually does
// nothing. Every 64th call yields as a trial, and yielding stays on while it finds other goroutines ready.
const (
	trialEvery    = 64 // calls
	busyThreshold = 3  // calls by others during one yield, which show that the process is busy
)

// counter decides which calls yield.
type counter struct {
	calls atomic.Int64
	until atomic.Int64 // the last call that yields without being a trial
}

var process counter

// Yield lets other goroutines run first if the process is busy. Call it before a write that every
// request makes, and not under a lock that requests need.
func Yield() { process.yield(runtime.Gosched) }

func (c *counter) yield(gosched func()) {
	n := c.calls.Add(1)
	if n > c.until.Load() && n%trialEvery != 0 {
		return
	}
	gosched()
	if current := c.calls.Load(); current-n >= busyThreshold {
		c.until.Store(current + trialEvery)
	}
}
