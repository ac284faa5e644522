package cluster

import (
	"testing"
	"time"
)

func TestAReadThatWasNotSentIsNoRepair(t *testing.T) {
	for failedAgo, held := range map[time.Duration]bool{0: true, untestedHold: false} {
		c := newFakeTested(t, "a")
		m := c.Server("a")
		m.State.tests[testreadStorageTest] = testState{failed: true, failedAt: time.Now().Add(-failedAgo)}
		test{testreadTester: c.tests, kind: testreadStorageTest, server: m}.noFailure(testreadResult{untested: true})
		if c.tests.hasFailed(m) != held {
			t.Errorf("%v after a failed read, the test holds the breaker: %t", failedAgo, !held)
		}
	}
}
