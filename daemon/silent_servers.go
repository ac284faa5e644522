package daemon

import (
	"context"
	"time"

	"github.com/kuberelay/kuberelay/internal/run/stall"
	"github.com/kuberelay/kuberelay/proxy"
)

// A server is probed when a request has waited this long for its response headers. Nearly
// all responses take less, and a probe costs little.
const (
	stalledAfter = 250 * time.Millisecond
	stalledTick  = 100 * time.Millisecond
	// stalledAgain is the least time between two such probes of one server. A request can be slow for
	// good reasons, such as a webhook or a log without output, and must not cause a flood of probes.
	stalledAgain = 2 * time.Second
)

// watchStalled finds API servers that stop answering between two probes.
func watchStalled(ctx context.Context, requests *proxy.Registry, current func() *generation, pulse stall.Subject) {
	tick := time.NewTicker(stalledTick)
	defer tick.Stop()
	type server struct{ cluster, id string }
	probed := make(map[server]time.Time)
	beat := pulse.Beat("search for silent servers")
	defer beat.End()
	for {
		beat.Within(stalledTick)
		var now time.Time
		select {
		case <-ctx.Done():
			return
		case now = <-tick.C:
		}
		for s, at := range probed {
			if now.Sub(at) >= stalledAgain {
				delete(probed, s)
			}
		}
		for _, u := range requests.Stalled(stalledAfter) {
			s := server{u.Cluster, u.ID}
			if _, recently := probed[s]; recently {
				continue
			}
			probed[s] = now
			if c := current().cluster(u.Cluster); c != nil {
				c.ProbeNow(u.ID)
			}
		}
	}
}
