// Package leaktest finds the goroutines that tests leave behind.
package leaktest

import (
	"bytes"
	"runtime"
	"slices"
	"testing"
	"time"

	"go.uber.org/goleak"

	"github.com/kuberelay/kuberelay/internal/testing/testenv"
)

// Main runs the tests by [testenv.Isolate], and fails if a goroutine is left.
func Main(m *testing.M, options ...goleak.Option) {
	goleak.VerifyTestMain(testenv.Isolate(patient{m}), options...)
}

// lingering are the functions of libraries that return by themselves, but later than the 0.4 s that
// goleak waits. No other goroutine gets more time.
var lingering = []string{
	"memberlist.(*Memberlist).probeNode", // up to 3 s: memberlist ends without waiting for a probe
	"net/http.(*conn).closeWriteAndWait", // 0.5 s, after a request whose body was not read
}

type patient struct{ tests testenv.Tests }

// Run implements [goleak.TestingM].
func (p patient) Run() int {
	code := p.tests.Run()
	limit := time.Now().Add(time.Minute)
	tick := time.NewTicker(10 * time.Millisecond)
	defer tick.Stop()
	// Find comes first because it waits, and a goroutine may be about to enter one of those functions.
	for goleak.Find() != nil && anyLingers() && time.Now().Before(limit) {
		<-tick.C
	}
	return code
}

func anyLingers() bool {
	stacks := make([]byte, 1<<20)
	stacks = stacks[:runtime.Stack(stacks, true)]
	return slices.ContainsFunc(lingering, func(name string) bool { return bytes.Contains(stacks, []byte(name)) })
}
