package forward

import (
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/proxy/hedge"
)

func TestOneClientsSlowReadsDisableOnlyItsOwnHedges(t *testing.T) {
	for took, hedged := range map[time.Duration]bool{time.Millisecond: true, 3 * time.Second: false} {
		var all sharedDelay
		var slow, other, newcomer hedge.Delay
		now := time.Now()
		for range 100 {
			all.note(&slow, now, 3*time.Second)
			all.note(&other, now, took)
		}
		now = now.Add(time.Second)
		a, b, c := all.after(&slow, now), all.after(&other, now), all.after(&newcomer, now)
		if a != 0 || (b > 0) != hedged || (c > 0) != hedged {
			t.Errorf("the other client's reads take %v: the delays are %v (slow), %v (other) and %v (new)", took, a, b, c)
		}
	}
}
