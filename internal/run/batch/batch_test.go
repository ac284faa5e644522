package batch

import (
	"runtime"
	"sync"
	"testing"

	"go.uber.org/goleak"
)

func TestMain(m *testing.M) { goleak.VerifyTestMain(m) }

func TestOnlyABusyProcessYields(t *testing.T) {
	var c counter
	// yields makes ten trials' worth of calls, during each of which so many others call.
	yields := func(others int64) (n int) {
		for range 10 * trialEvery {
			c.yield(func() {
				n++
				c.calls.Add(others)
			})
		}
		return n
	}
	if n := yields(0); n != 10 {
		t.Errorf("an idle process yielded %d times, want only its 10 trials", n)
	}
	if n := yields(busyThreshold); n < 9*trialEvery {
		t.Errorf("a busy process yielded %d times, want every time from its first trial on", n)
	}
	if n := yields(0); n > trialEvery+10 {
		t.Errorf("a process that is idle again yielded %d times, want at most %d", n, trialEvery+10)
	}
}

func TestGoroutinesThatAreReadyTakeTurns(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	const goroutines, steps = 8, 10 * trialEvery
	var (
		mu            sync.Mutex
		last, changes int
		all           sync.WaitGroup
	)
	for id := range goroutines {
		all.Go(func() {
			for range steps {
				Yield()
				mu.Lock()
				if last != id {
					last, changes = id, changes+1
				}
				mu.Unlock()
			}
		})
	}
	all.Wait()
	if changes < goroutines*steps/4 {
		t.Errorf("the goroutine changed %d times in %d steps, want it to change at most steps", changes, goroutines*steps)
	}
}
