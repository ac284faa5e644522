package stacked

import (
	"context"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/internal/testing/polling"

	"github.com/kuberelay/kuberelay/test/lab"
)

// recoveryLimit allows for the 30 s of docs/failover.md. It is shorter than the 45 s after which kuberelay
// gives up on an unresponsive server in any case.
const recoveryLimit = 35 * time.Second

// attemptTimeout keeps a request to a broken node from delaying the next attempt for long.
const attemptTimeout = 2 * time.Second

// startWorkloadBehind starts a workload through a front, and returns the node that it uses. That node's etcd
// member is a follower.
func startWorkloadBehind(t *testing.T, url string) (*workload, *lab.StackedNode) {
	front := newClient(t, url)
	used := nodeBehind(t, front)
	leader := cluster.Other(used)
	check(t, cluster.MoveLeader(step(t), leader))
	w := startWorkload(t, front, newClient(t, leader.URL()), newClient(t, cluster.Other(leader).URL()))
	w.awaitCurrent(t)
	return w, used
}

// wantRecovery fails the test unless a write succeeds, and the watch is current, within recoveryLimit from now.
func (w *workload) wantRecovery(t *testing.T) {
	begun := time.Now()
	schedule := polling.Schedule{Interval: 100 * time.Millisecond, Timeout: 2 * recoveryLimit}
	schedule.UntilNil(t, "a write", func() error { return w.front.attemptWrite(t) })
	w.awaitCurrent(t)
	took := time.Since(begun).Round(100 * time.Millisecond)
	t.Logf("recovered after %v", took)
	if took > recoveryLimit {
		t.Errorf("want at most %v", recoveryLimit)
	}
}

func (c client) attemptWrite(t *testing.T) error {
	ctx, cancel := context.WithTimeout(t.Context(), attemptTimeout)
	defer cancel()
	_, err := c.create(ctx)
	return err
}

func wantBroken(t *testing.T, n *lab.StackedNode) {
	if newClient(t, n.URL()).attemptWrite(t) == nil {
		t.Error("the node still works, so there was no incident")
	}
}
