package cluster

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/kuberelay/kuberelay/health"
)

const (
	// awaitPoll is short, because a person waits for a command to start.
	awaitPoll = 2 * time.Millisecond
	// awaitLimit bounds the wait for probes that come to no verdict.
	awaitLimit = 30 * time.Second
	// failedFor is how long all servers must have failed: a server's state follows its probe.
	failedFor = 250 * time.Millisecond
)

// AwaitServer waits until a probe has shown that a started cluster has a server for requests, even
// a slow one. The error gives each server's state once all of them have failed.
func AwaitServer(ctx context.Context, c *Cluster) error {
	tick := time.NewTicker(awaitPoll)
	defer tick.Stop()
	usable := func(s health.Status) bool { return s.State == health.Ready || s.State == health.Degraded }
	undecided := func(s health.Status) bool {
		c.mu.Lock()
		defer c.mu.Unlock()
		return s.State == health.Suspect || c.members[s.ID] != nil && !c.members[s.ID].probed
	}
	began := time.Now()
	lastUndecided := began
	for {
		servers := c.group.Snapshot()
		switch {
		case slices.ContainsFunc(servers, usable):
			return nil
		case time.Since(began) < awaitLimit && slices.ContainsFunc(servers, undecided):
			lastUndecided = time.Now()
		case time.Since(lastUndecided) > failedFor:
			return fmt.Errorf("no API server is usable%s", reasons(servers))
		}
		select {
		case <-tick.C:
		case <-ctx.Done():
			return ctx.Err()
		}
	}
}
