package cluster

import (
	"slices"
	"testing"

	"github.com/kuberelay/kuberelay/internal/testing/testnet"
)

func TestPassthroughConnectionsAreResetOnlyIfAnotherServerTakesThem(t *testing.T) {
	testnet.Test(t, func(t *testing.T) {
		for _, drained := range []bool{false, true} {
			all := servers(t, 2)
			c := run(t, all)
			c.awaitState(all[1].Addr, "READY")
			if drained {
				c.SetDrained([]string{all[1].Addr})
			}
			c.openWork.ResetPassthrough(all[0].Addr)
			c.Close() // waits for the task
			c.mu.Lock()
			if slices.Contains(c.called, "reset "+all[0].Addr) == drained || slices.Contains(c.called, "cut "+all[0].Addr) {
				t.Errorf("the other server is drained: %t; hooks: %v", drained, c.called)
			}
			c.mu.Unlock()
		}
	})
}
