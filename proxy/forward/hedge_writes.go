package forward

import (
	"slices"
	"sync"
)

// A hedge is a copy of a slow read that is sent to a second upstream. If the copy gets its response first,
// the original upstream has lost the hedge. That upstream may be hung, but stays READY for a moment, and a
// write sent to it could not be retried. So the client's next write to it waits until it responds to the
// read, or until its state changes.

// writeDelay is the longest that writes wait after a lost hedge. The slow upstream is reported to the
// health checks after loserGrace, which leaves time for its state to change.
const writeDelay = 2 * loserGrace

// lostHedges records which upstreams have lost a hedge within writeDelay, and for which clients. The zero
// value is ready to use, and safe for concurrent use.
type lostHedges struct {
	mu     sync.Mutex
	recent []lostHedge // the oldest first; the hedge budget bounds their number
}

type lostHedge struct {
	upstream, client string
	settled          chan struct{} // closed when writes need not wait any longer
	settle           func()        // closes it once
}

// add records that an upstream has lost the hedge of a client's read. The caller calls settle when that
// read gets a result.
func (l *lostHedges) add(upstream, client string) (settle func()) {
	settled := make(chan struct{})
	settle = sync.OnceFunc(func() { close(settled) })
	l.mu.Lock()
	defer l.mu.Unlock()
	l.recent = append(l.recent, lostHedge{upstream, client, settled, settle})
	hedgeLoserGuard.After(writeDelay, func() {
		settle()
		l.mu.Lock()
		defer l.mu.Unlock()
		l.recent = l.recent[1:]
	})
	return settle
}

// snapshot returns the records, which never change.
func (l *lostHedges) snapshot() []lostHedge {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.recent
}

// StateChanged ends the wait of the writes that were about to go to an upstream. Call it once the balancer
// knows the upstream's new state.
func (c *Cluster) StateChanged(upstream string) {
	for _, lost := range c.lostHedges.snapshot() {
		if lost.upstream == upstream {
			lost.settle()
		}
	}
}

// awaitLostHedge delays a write if its upstream has just lost a hedge of the same client. It then chooses
// again, even if there was nothing left to wait for: the state may have changed since the first choice.
func (s *retryState) awaitLostHedge(c *choice) {
	recent := s.Cluster.lostHedges.snapshot()
	if !c.ok || len(recent) == 0 || s.safe() {
		return
	}
	for _, lost := range slices.Backward(recent) {
		if lost.upstream == c.ID() && lost.client == s.Account.Key {
			c.release()
			select {
			case <-lost.settled:
			case <-s.HTTP.Context().Done():
			}
			*c = s.pick()
			return
		}
	}
}
