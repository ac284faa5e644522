package main

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"time"
)

// watchers is a number of clients that watch.
type watchers struct {
	size      int
	identical bool          // all watch the same feed
	every     time.Duration // between events; 0: there is only the first
	staggered bool          // the feeds' events are not due at the same time
	atOnce    bool          // no client waits until the previous one has its first event
}

// watchesPerCaller is what a controller has.
const watchesPerCaller = 100

// lastFeed is the latest feed's id. No two groups of watchers watch the same.
var lastFeed atomic.Int32

// watch returns when every client has its first event, and passes the later ones to got.
// end closes the watches, and returns what went wrong with any of them.
func (c watchers) watch(ctx context.Context, p *proxy, got func(due time.Time)) (end func() error, err error) {
	ctx, cancel := context.WithCancelCause(ctx)
	var begun, ended sync.WaitGroup
	var callers []*caller
	end = func() error {
		err := context.Cause(ctx)
		cancel(nil)
		ended.Wait()
		for _, client := range callers {
			client.close()
		}
		return err
	}
	defer time.AfterFunc(patience, func() { cancel(fmt.Errorf("not all watches began within %v", patience)) }).Stop()
	f := feed{id: int(lastFeed.Add(1)), every: c.every.Microseconds()}
	for i := 0; i < c.size && ctx.Err() == nil; i++ {
		if i%watchesPerCaller == 0 {
			callers = append(callers, p.caller())
		}
		own, client := f, callers[len(callers)-1]
		if !c.identical {
			own.id = int(lastFeed.Add(1))
		}
		if c.staggered {
			own.phase = f.every * int64(i) / int64(c.size)
		}
		begun.Add(1)
		ended.Go(func() {
			first := true
			cancel(own.follow(ctx, client, func(due time.Time) {
				if first {
					first = false
					begun.Done()
					return
				}
				got(due)
			}))
			if first {
				begun.Done()
			}
		})
		if !c.atOnce {
			begun.Wait()
		}
	}
	if begun.Wait(); ctx.Err() != nil {
		return nil, end()
	}
	return end, nil
}

// patience is how long anything may take, also on a busy machine.
const patience = 2 * time.Minute

// await returns when check succeeds, or its last error.
func await(ctx context.Context, check func() error) error {
	deadline := time.Now().Add(patience)
	for wait := 10 * time.Millisecond; ; wait = min(2*wait, time.Second) {
		if err := check(); err == nil || ctx.Err() != nil || time.Now().After(deadline) {
			return err
		}
		pause(ctx, wait)
	}
}
