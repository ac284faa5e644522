package flight

import (
	"context"
	"sync"
	"sync/atomic"
	"time"
)

// Registry knows every request in flight. The zero value is ready to use.
type Registry[C any] struct {
	shards [16]shard[C]
	next   atomic.Uint32
	// spareCopies is an empty slice for the next call of Revoke. Expiry calls Revoke several times a
	// second, and new slices would fill the heap of an idle process with garbage.
	spareCopies atomic.Pointer[[]revocable[C]]
}

type shard[C any] struct {
	mu    sync.Mutex
	first *Flight[C]
	count int

	waiting waitList
	_       [16]byte // pads each shard to one cache line
}

// Add registers a flight; [Flight.Done] takes it out again.
func (r *Registry[C]) Add(f *Flight[C]) {
	s := &r.shards[r.next.Add(1)%uint32(len(r.shards))]
	f.mu.Lock()
	f.shard = s
	f.joinWaitList()
	f.mu.Unlock()

	s.mu.Lock()
	f.next = s.first
	if s.first != nil {
		s.first.prev = f
	}
	s.first = f
	s.count++
	s.mu.Unlock()
}

// Len returns the number of requests in flight.
func (r *Registry[C]) Len() int {
	n := 0
	for i := range r.shards {
		s := &r.shards[i]
		s.mu.Lock()
		n += s.count
		s.mu.Unlock()
	}
	return n
}

// Counts returns the number of requests in flight by [Request.Kind].
func (r *Registry[C]) Counts() map[string]int {
	counts := make(map[string]int)
	r.each(func(f *Flight[C]) { counts[f.Kind]++ })
	return counts
}

// Uses reports whether a request to the cluster is in flight.
func (r *Registry[C]) Uses(cluster any) (uses bool) {
	r.each(func(f *Flight[C]) { uses = uses || f.Cluster == cluster })
	return uses
}

// each calls do for every flight, with the flight locked.
func (r *Registry[C]) each(do func(*Flight[C])) {
	for i := range r.shards {
		s := &r.shards[i]
		s.mu.Lock()
		for f := s.first; f != nil; f = f.next {
			f.mu.Lock()
			do(f)
			f.mu.Unlock()
		}
		s.mu.Unlock()
	}
}

// moving returns the func that moves the flight's stream to another attempt, or nil if the stream
// cannot move. The caller holds the flight's lock.
func (f *Flight[C]) moving() func(error) {
	switch {
	case !f.Moves:
		return nil
	case f.phase == idle:
		return func(error) {} // the caller checks access before the next attempt
	case f.phase == streaming:
		return f.draining()
	case f.stream: // the attempt resumes a stream that has already begun
		return f.cancel
	}
	return nil
}

// draining returns the func that ends the flight's stream at its next frame boundary, or nil if the
// stream has no frames. The caller holds the flight's lock.
func (f *Flight[C]) draining() func(error) {
	if f.frames == nil {
		return nil
	}
	return f.frames.drain
}

// End ends the matching requests, and returns their number. If how is paced, 200 streams end each
// second, or 1,000 if they can be resumed. End returns after the last stream, or when ctx ends.
func (r *Registry[C]) End(ctx context.Context, which Match, how How) int {
	var immediate, moving, ending []func(error) // called after the locks are released
	r.each(func(f *Flight[C]) {
		if !f.matches(which) {
			return
		}
		end, stream := f.ending(how)
		if end == nil {
			return
		}
		switch {
		case stream && how.paced && f.Moves:
			moving = append(moving, end)
		case stream && how.paced:
			ending = append(ending, end)
		default:
			immediate = append(immediate, end)
		}
	})
	for _, end := range immediate {
		end(how.cause)
	}
	pace(ctx, moving, how.cause, movePace)
	pace(ctx, ending, how.cause, endPace)
	return len(immediate) + len(moving) + len(ending)
}

const (
	// endPace is how many streams a second end when their server has failed or is
	// drained, so that their clients do not all arrive at the other servers at once
	// (kubernetes#107781 limits the API server's own shutdown the same way).
	endPace = 200
	// movePace is how many streams a second move to another attempt, unnoticed by their clients.
	movePace = 1000
)

// pace calls each func in streams with cause, at a rate of perSecond calls a second.
func pace(ctx context.Context, streams []func(error), cause error, perSecond time.Duration) {
	if len(streams) == 0 {
		return
	}
	const perTick = 10
	tick := time.NewTicker(time.Second * perTick / perSecond)
	defer tick.Stop()
	for i, end := range streams {
		if i > 0 && i%perTick == 0 {
			select {
			case <-tick.C:
			case <-ctx.Done():
				return
			}
		}
		end(cause)
	}
}
