package testread

import (
	"testing"
	"time"
)

func TestAReadThatWasNotSentIsNoRepair(t *testing.T) {
	for failedAgo, held := range map[time.Duration]bool{0: true, untestedHold: false} {
		c := newFakeCluster(t, "a")
		m := c.Server("a")
		m.State.tests[StorageTest] = testState{failed: true, failedAt: time.Now().Add(-failedAgo)}
		test{Tester: c.tests, kind: StorageTest, server: m}.noFailure(Result{untested: true})
		if c.tests.hasFailed(m) != held {
			t.Errorf("%v after a failed read, the test holds the breaker: %t", failedAgo, !held)
		}
	}
}
