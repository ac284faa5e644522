package daemon

import (
	"context"
	"time"
)

// A server is probed when a request has waited this long for its response headers. Nearly
// all responses take less, and a probe costs little.
const (
	stalledAfter = 250 * time.Millisecond
	stalledTick  = 100 * time.Millisecond
	// A request may be slow for good reasons (a webhook, a log without a line): that must
	// not have a server probed more often than usual.
	stalledAgain = 2 * time.Second
)

// watchStalled finds API servers that stop answering between two probes.
func (d *Daemon) watchStalled(ctx context.Context) {
	tick := time.NewTicker(stalledTick)
	defer tick.Stop()
	type server struct{ cluster, id string }
	probed := make(map[server]time.Time)
	beat := d.pulse.Of(stuckRequests).Beat("search for silent servers")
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
		for _, u := range d.registry.Stalled(stalledAfter) {
			s := server{u.Cluster, u.ID}
			if _, recently := probed[s]; recently {
				continue
			}
			probed[s] = now
			if c := d.current.Load().cluster(u.Cluster); c != nil {
				c.ProbeNow(u.ID)
			}
		}
	}
}
