// Package leaktest finds leaked goroutines in tests of packages with gossip.
package leaktest

import (
	"bytes"
	"runtime"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/kuberelay/kuberelay/internal/testing/testenv"
)

// Main runs the tests by [testenv.Isolate], and fails if a goroutine is left. memberlist ends
// without waiting for a probe in flight; only such a probe may take until its
// deadline, which is a few seconds.
func Main(m *testing.M) { goleak.VerifyTestMain(testenv.Isolate(patient{m})) }

type patient struct{ m *testing.M }

// probeTimeout is longer than memberlist's probes wait: their interval, one
// second, times three, the factor for a node in doubt of its own health.
const probeTimeout = 10 * time.Second

// Run implements [goleak.TestingM].
func (p patient) Run() int {
	code := p.m.Run()
	limit := time.Now().Add(probeTimeout)
	tick := time.NewTicker(10 * time.Millisecond)
	defer tick.Stop()
	for probing() && time.Now().Before(limit) {
		<-tick.C
	}
	return code
}

// probing reports whether a probe of memberlist is in flight.
func probing() bool {
	stacks := make([]byte, 1<<20)
	stacks = stacks[:runtime.Stack(stacks, true)]
	return bytes.Contains(stacks, []byte("memberlist.(*Memberlist).probeNode"))
}
