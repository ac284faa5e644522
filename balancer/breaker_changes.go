package balancer

import (
	"context"
	"slices"
	"sync"
)

// maxChanges is how many changes are queued for OnBreaker before some are
// merged.
const maxChanges = 256

// breakerChange is one change of a member's breaker.
type breakerChange struct {
	member   *member
	from, to BreakerState
}

// changes queues the breakers' changes for OnBreaker. A breaker may change on
// any goroutine, with any locks held, so it must not call OnBreaker itself.
type changes struct {
	signal chan struct{} // has capacity 1, and signals that changes are waiting

	mu    sync.Mutex
	queue []breakerChange // guarded by mu; the oldest first
}

func newChanges() *changes { return &changes{signal: make(chan struct{}, 1)} }

// add never blocks. If too many changes are waiting, those of the same member
// are merged.
func (q *changes) add(c breakerChange) {
	q.mu.Lock()
	if len(q.queue) >= maxChanges {
		first := true
		q.queue = slices.DeleteFunc(q.queue, func(w breakerChange) bool {
			if w.member == c.member && first {
				c.from, first = w.from, false
			}
			return w.member == c.member
		})
	}
	q.queue = append(q.queue, c)
	q.mu.Unlock()
	select {
	case q.signal <- struct{}{}:
	default:
	}
}

func (q *changes) next() (c breakerChange, ok bool) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if len(q.queue) == 0 {
		q.queue = nil
		return breakerChange{}, false
	}
	c = q.queue[0]
	q.queue = q.queue[1:]
	return c, true
}

// Run calls Options.OnBreaker until ctx ends, and returns nil. Earlier changes
// are reported first.
func (p *Pool[T]) Run(ctx context.Context) error {
	for {
		for ctx.Err() == nil {
			c, ok := p.changes.next()
			if !ok {
				break
			}
			if e := find(p.current.Load().entries, c.member.id); e != nil && e.member == c.member && c.from != c.to {
				p.options.OnBreaker(c.member.id, c.from, c.to)
			}
		}
		select {
		case <-p.changes.signal:
		case <-ctx.Done():
			return nil
		}
	}
}
