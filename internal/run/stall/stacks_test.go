package stall

import (
	"strings"
	"sync"
	"testing"
)

func waitForLock(mu *sync.Mutex, _ string, all *sync.WaitGroup) {
	all.Go(func() {
		mu.Lock()
		defer mu.Unlock()
	})
}

func TestDumpShowsGoroutinesThatWaitForLocksFirst(t *testing.T) {
	var mu sync.Mutex
	var all sync.WaitGroup
	idle := make(chan bool)
	for range 500 {
		all.Go(func() { <-idle })
	}
	mu.Lock()
	for range 3 {
		waitForLock(&mu, "a secret", &all)
	}
	var dump string
	for !strings.Contains(dump, "3 × [sync.Mutex.Lock") || strings.Contains(dump, "[runnable") { // until all are blocked
		dump = Stacks(4 << 10)
	}
	mu.Unlock()
	close(idle)
	all.Wait()
	_, first, _ := strings.Cut(dump, "\n\n")
	if !strings.HasPrefix(first, "3 × [sync.Mutex.Lock") || !strings.Contains(first, "waitForLock.func") || !strings.Contains(first, "stacks_test.go:") {
		t.Errorf("the lock does not come first:\n%s", dump)
	}
	if !strings.Contains(dump, "500 × [chan receive") {
		t.Errorf("goroutines in one place are not one entry:\n%s", dump)
	}
	if strings.Contains(dump, "0x") || strings.Contains(dump, "secret") {
		t.Errorf("there are values in it:\n%s", dump)
	}
}

func TestDumpKeepsItsLimit(t *testing.T) {
	for _, limit := range []int{100, 500} {
		if dump := Stacks(limit); len(dump) > limit || !strings.Contains(dump, "more places") {
			t.Errorf("limit %d: %d bytes\n%s", limit, len(dump), dump)
		}
	}
}

func FuzzSummary(f *testing.F) {
	f.Add("goroutine 1 [running]:\nmain.main()\n\t/a/b.go:1 +0x1\n\ngoroutine 2 [sync.Mutex.Lock, 3 minutes, locked to thread]:\nx.y(0x1, {0x2, 0x3})\n\t/c.go:5\ncreated by z in goroutine 1\n\t/d.go:1 +0x5")
	f.Fuzz(func(t *testing.T, dump string) {
		if s := summary(dump, 1000); len(s) > 1000 {
			t.Errorf("%d bytes", len(s))
		}
	})
}
