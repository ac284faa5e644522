package balancer

import (
	"fmt"
	"runtime"
	"testing"
)

// ask is picked for a great many requests: t.Helper takes longer than a pick.
func ask(p *Pool[string], r Request) string {
	a, ok := p.Pick(r)
	if !ok {
		return ""
	}
	a.Done()
	return a.ID()
}

// len is how many identities take memory.
func (b *bindings) len() int { return len(b.recent) + len(b.older) }

// Many identities, each in its turn: nanoseconds a pick, and bytes that one
// takes.
func BenchmarkIdentities(b *testing.B) {
	for _, n := range []int{1_000, 10_000, 200_000} {
		b.Run(fmt.Sprint(n), func(b *testing.B) {
			names := keys(n)
			before := heap()
			p := benchPool(PolicySticky, 3)
			for _, key := range names {
				roundTrip(p, Request{Key: key, Kind: CachedRead}, Success)
			}
			taken := heap() - before
			b.ReportAllocs()
			for i := 0; b.Loop(); i++ {
				roundTrip(p, Request{Key: names[i%n], Kind: CachedRead}, Success)
			}
			b.ReportMetric(float64(taken)/float64(n), "B/identity")
			runtime.KeepAlive(p)
		})
	}
}

func heap() int64 {
	runtime.GC()
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return int64(m.HeapAlloc)
}
