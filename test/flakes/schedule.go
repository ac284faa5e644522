package main

import (
	"cmp"
	"math/rand/v2"
	"slices"
	"sync"
	"time"
)

const (
	// batchesPerShare divides a test's time into processes. Each has a cost, but corrects the
	// estimate of the test's duration.
	batchesPerShare = 4
	// longestBatch bounds a process's time, and so its output.
	longestBatch = 10 * time.Second
)

// test is a top-level test, with its results so far.
type test struct {
	pkg, dir, binary, name string

	// These are guarded by schedule.mu.
	spent        time.Duration // including the planned time of the batches in progress
	perRun       time.Duration // zero until a batch has ended
	runs         int
	failures     int
	skipped      bool
	firstFailure string
}

// schedule gives the next batch to the test that has had the least time.
type schedule struct {
	end   time.Time
	batch time.Duration // the planned time of a batch

	mu    sync.Mutex
	tests []*test // without the skipped ones; guarded by mu
}

// repeat starts batches of the tests until the budget is spent, and waits for them to end.
func repeat(tests []*test, budget time.Duration, jobs int, runBatch func(t *test, count int) result) {
	share := budget * time.Duration(jobs) / time.Duration(len(tests))
	s := &schedule{end: time.Now().Add(budget), batch: min(share/batchesPerShare, longestBatch)}
	for _, i := range rand.Perm(len(tests)) {
		s.tests = append(s.tests, tests[i])
	}
	var workers sync.WaitGroup
	for range jobs {
		workers.Go(func() {
			for t, count := s.next(); t != nil; t, count = s.next() {
				start := time.Now()
				r := runBatch(t, count)
				s.record(t, r, time.Since(start))
			}
		})
	}
	workers.Wait()
}

// next returns a test and how often to run it, or nil at the end.
func (s *schedule) next() (*test, int) {
	s.mu.Lock()
	defer s.mu.Unlock()
	left := time.Until(s.end)
	if left <= 0 || len(s.tests) == 0 {
		return nil, 0
	}
	t := slices.MinFunc(s.tests, func(a, b *test) int { return cmp.Compare(a.spent, b.spent) })
	t.spent += s.batch
	if t.perRun == 0 {
		return t, 1
	}
	return t, max(1, int(min(s.batch, left)/t.perRun))
}

func (s *schedule) record(t *test, r result, took time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if r.runs == 0 {
		t.skipped = true
		s.tests = slices.DeleteFunc(s.tests, func(other *test) bool { return other == t })
		return
	}
	t.spent += took - s.batch
	// Both are too long: one includes the start of the process, and the other is rounded up.
	t.perRun = min(took, r.reported) / time.Duration(r.runs)
	t.runs += r.runs
	t.failures += r.failures
	t.firstFailure = cmp.Or(t.firstFailure, r.failure)
}
