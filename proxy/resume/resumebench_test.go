//go:build slow

package resume_test

import (
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/balancer"
	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
)

// BenchmarkLostWatches kills an API server that has 10 watches, all of 2,000, and a third of
// 2,000. It reports when the last one has continued, how many began at one survivor within a
// second, and how long half of them had no API server at most. Of many, most wait for their
// turn.
func BenchmarkLostWatches(b *testing.B) {
	for _, bc := range []struct {
		name    string
		watches int
		policy  balancer.Policy
	}{
		{"10", 10, balancer.PolicySticky},
		{"2000", 2000, balancer.PolicySticky},
		{"2000-at-three-servers", 2000, balancer.PolicyLeastRequest},
	} {
		b.Run(bc.name, func(b *testing.B) {
			for b.Loop() {
				loseWatches(b, bc.watches, bc.policy)
			}
		})
	}
}

func loseWatches(b *testing.B, watches int, policy balancer.Policy) {
	s := testdaemon.NewStreams(b, 3)
	config := s.Cluster.Pool.Config()
	config.Policy = policy
	s.Cluster.Pool.Configure(config)
	var all, begun sync.WaitGroup
	begun.Add(watches)
	for range watches {
		events := s.Watch("&resourceVersion=100")
		all.Go(func() {
			for version := 0; version < 102; {
				event, err := fakeapi.ReadPodEvent(events)
				if err != nil || event.Version <= version {
					b.Errorf("event %v after version %d: %v", event, version, err)
					return
				}
				if version = event.Version; version == 101 {
					begun.Done()
				}
			}
		})
	}
	s.History.Happen("ADDED", "a")
	begun.Wait()
	lost := s.History.Serving()
	before := openWatches(s, lost)
	began := time.Now()
	s.Servers[lost].Down()
	s.Cluster.Pool.SetClass(s.Servers[lost].Addr, balancer.Down) // as health does
	peak := awaitWatches(s, lost, watches, before)
	took := time.Since(began)
	s.History.Happen("ADDED", "b")
	all.Wait()
	gaps := slices.Sorted(slices.Values(s.Gaps()))
	b.ReportMetric(float64(len(gaps)), "lost")
	b.ReportMetric(took.Seconds(), "s/all")
	b.ReportMetric(float64(peak), "peak-watches/s")
	b.ReportMetric(float64(gaps[len(gaps)/2].Microseconds())/1000, "ms/gap-p50")
}

// awaitWatches waits until the other API servers have n watches; they had so many before. It
// returns the most that one of them has got within a second.
func awaitWatches(s *testdaemon.Streams, lost, n int, before []int) (peak int) {
	const perSecond = 100
	samples := [][]int{before} // how many watches each had, every 10 ms
	tick := time.NewTicker(time.Second / perSecond)
	defer tick.Stop()
	for sum := 0; sum < n; <-tick.C {
		sum = 0
		current := openWatches(s, lost)
		for i, watchers := range current {
			sum += watchers
			peak = max(peak, watchers-samples[max(0, len(samples)-perSecond)][i])
		}
		if samples = append(samples, current); len(samples) > 30*perSecond {
			s.T.Fatalf("only %d of %d watches have continued after 30 s: %v", sum, n, count(s.Resumed()))
		}
	}
	return peak
}

// openWatches returns how many watches each API server has; the lost one has none.
func openWatches(s *testdaemon.Streams, lost int) []int {
	watchers := make([]int, len(s.Replicas))
	for i, r := range s.Replicas {
		if i != lost {
			watchers[i], _ = r.Watchers()
		}
	}
	return watchers
}

func count(results []string) map[string]int {
	counts := make(map[string]int)
	for _, r := range results {
		counts[r]++
	}
	return counts
}
