package replica

import (
	"fmt"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/gossip/wire"
)

// Whatever changes a replica is gossiped, so full replicas have to agree on what they forget.
func TestFullReplicasKeepTheSameDecisions(t *testing.T) {
	for name, apartMs := range map[string]uint64{"withdrawn one by one": 1, "withdrawn at once": 0} {
		t.Run(name, func(t *testing.T) {
			now := time.Now()
			var all []*wire.Decision
			for i := range uint64(wire.MaxDecisions + 3) {
				v := &wire.Verdict{On: i == 0, AtMs: wire.Milliseconds(now.Add(-time.Hour)) + i*apartMs}
				all = append(all, decision(fmt.Sprintf("%08d", i), 1, "a", v))
			}
			forward, backward := New(), New()
			for i := range all {
				forward.Decide(all[i], now)
				backward.Decide(all[len(all)-1-i], now)
			}
			for _, r := range []*Replica{forward, backward} {
				for i, d := range all {
					want := Known
					if i >= 1 && i <= 3 { // the oldest that are not in effect
						want = Full
					}
					if got := r.Decide(d, now); got != want {
						t.Fatalf("decision %d arrives again: %v, want %v", i, got, want)
					}
				}
			}
		})
	}
}
