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

// changeQueue holds breaker changes until Run passes them to OnBreaker. A breaker can change on any
// goroutine and under any lock, so calling OnBreaker directly could deadlock.
type changeQueue struct {
	signal chan struct{} // has capacity 1, and signals that changes are waiting

	mu    sync.Mutex
	queue []breakerChange // guarded by mu; the oldest first
}

// add queues a change without blocking. If the queue is full, it merges the member's changes into one.
func (q *changeQueue) add(c breakerChange) {
	q.mu.Lock()
	if len(q.queue) >= maxChanges {
		first := true
		q.queue = slices.DeleteFunc(q.queue, func(w breakerChange) bool {
			if w.member == c.member && first {
				c.from = w.from
				first = false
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

func (q *changeQueue) next() (c breakerChange, ok bool) {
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

// Run delivers breaker changes to Options.OnBreaker in order, including those from before the call. It
// returns nil when ctx is done.
func (p *Pool[T]) Run(ctx context.Context) error {
	for {
		for ctx.Err() == nil {
			c, ok := p.changes.next()
			if !ok {
				break
			}
			if p.contains(c.member) && c.from != c.to {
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
