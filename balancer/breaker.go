package balancer

import (
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/sony/gobreaker/v2"

	"github.com/kuberelay/kuberelay/internal/run/backoff"
	"github.com/kuberelay/kuberelay/internal/run/guard"
	"github.com/kuberelay/kuberelay/internal/text/message"
)

// BreakerState is the state of a circuit breaker.
type BreakerState uint8

// The states of a circuit breaker.
const (
	BreakerClosed BreakerState = iota
	BreakerHalfOpen
	BreakerOpen
)

// String names the state as logs, metrics and the status do.
func (s BreakerState) String() string {
	names := [...]string{"closed", "half-open", "open"}
	if int(s) < len(names) {
		return names[s]
	}
	return "unknown"
}

// breaker is one member's circuit breaker. While it is closed, gobreaker counts outcomes and decides
// when to trip. This type adds exponential backoff of the open time, a half-open state that the pool's
// owner tests, and a lock-free path for successes.
type breaker struct {
	clock   clock
	random  func() float64              // returns a number in [0,1)
	changed func(from, to BreakerState) // called one at a time, in order, without the lock

	generation atomic.Uint32 // holds a value of type generation

	// Successes are frequent and matter only to the failure ratio, unless they
	// end a run of failures. So gobreaker gets only the first success after a
	// failure, and the others are counted here.
	successes atomic.Pointer[window]
	failing   atomic.Bool // the last outcome reported to gobreaker was a failure

	mu              sync.Mutex // guards what follows
	config          BreakerConfig
	circuit         *gobreaker.TwoStepCircuitBreaker[struct{}] // replaced each time the breaker closes
	doublings       int                                        // how many times the open time has doubled
	reopenWindowEnd time.Duration                              // reopening before this time increases the backoff
	cause           string                                     // why the breaker last opened
	pending         []transition
	notifying       bool
}

type transition struct{ from, to BreakerState }

// generation packs a state (the low two bits) with a count of state changes. The outcome of an attempt
// that began in an earlier generation is ignored.
type generation uint32

func (p generation) state() BreakerState { return BreakerState(p & 3) }

func (p generation) next(s BreakerState) generation { return (p>>2+1)<<2 | generation(s) }

var errFailed = errors.New("failed")

func newBreaker(c BreakerConfig, k clock, random func() float64, changed func(from, to BreakerState)) *breaker {
	b := &breaker{config: c, clock: k, random: random, changed: changed}
	b.resetCounts()
	return b
}

// resetCounts forgets all outcomes. The caller holds the lock.
func (b *breaker) resetCounts() {
	b.circuit = gobreaker.NewTwoStepCircuitBreaker[struct{}](gobreaker.Settings{
		Interval:     b.config.Window,
		BucketPeriod: time.Second,
		ReadyToTrip:  b.readyToTrip,
	})
	successes := newWindow(b.config.Window)
	b.successes.Store(&successes)
	b.failing.Store(false)
}

// configure changes the configuration. The breaker keeps its state and a running open time. It also
// keeps its counts, unless the length of the window changes.
func (b *breaker) configure(c BreakerConfig) {
	b.mu.Lock()
	defer b.mu.Unlock()
	windowChanged := c.Window != b.config.Window
	b.config = c
	if windowChanged {
		b.resetCounts()
	}
}

// readyToTrip also records the cause. It is called with the lock held.
func (b *breaker) readyToTrip(n gobreaker.Counts) bool {
	switch requests := uint64(n.Requests) + b.successes.Load().sum(b.clock.now()); {
	case n.ConsecutiveFailures >= b.config.ConsecutiveFailures:
		b.cause = "it failed " + message.Count(int(n.ConsecutiveFailures), "request") + " in a row"
	case requests >= uint64(b.config.MinRequests) && float64(n.TotalFailures) >= b.config.FailureRatio*float64(requests):
		b.cause = fmt.Sprintf("it failed %d of %s within %v", n.TotalFailures, message.Count(int(requests), "request"), b.config.Window)
	default:
		return false
	}
	return true
}

func (b *breaker) lastCause() string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.cause
}

func (b *breaker) current() generation { return generation(b.generation.Load()) }

func (b *breaker) state() BreakerState { return b.current().state() }

// report counts the outcome of an attempt that began in the given generation.
func (b *breaker) report(began generation, o Outcome) {
	if o == Neutral || began.state() != BreakerClosed || began != b.current() {
		return
	}
	if o == Success && !b.failing.Load() {
		b.successes.Load().add(b.clock.now())
		return
	}
	jitter := b.random()
	b.mu.Lock()
	if began != b.current() {
		b.mu.Unlock()
		return
	}
	b.record(o == Success)
	b.failing.Store(o == Failure)
	tripped := b.circuit.State() != gobreaker.StateClosed
	if tripped {
		b.open(jitter)
	}
	b.mu.Unlock()
	if tripped {
		b.notify()
	}
}

// trip opens the breaker, whatever its counts. One that is already open only gets the new cause.
func (b *breaker) trip(cause string) {
	jitter := b.random()
	b.mu.Lock()
	b.cause = cause
	if b.state() != BreakerOpen {
		b.open(jitter)
	}
	b.mu.Unlock()
	b.notify()
}

// probe applies the result of a trial, which closes or reopens a half-open breaker.
func (b *breaker) probe(ok bool) {
	if b.state() != BreakerHalfOpen {
		return
	}
	jitter := b.random()
	b.mu.Lock()
	if b.state() == BreakerHalfOpen {
		if ok {
			b.close()
		} else {
			b.open(jitter)
		}
	}
	b.mu.Unlock()
	b.notify()
}

// reset closes the breaker of a member that has recovered, because its earlier failures no longer matter.
func (b *breaker) reset() {
	b.mu.Lock()
	if b.state() != BreakerClosed {
		b.close()
	}
	b.mu.Unlock()
	b.notify()
}

// close closes an open or half-open breaker. The caller holds the lock.
func (b *breaker) close() {
	b.reopenWindowEnd = b.clock.now() + b.config.MaxOpenFor
	b.resetCounts()
	b.setState(BreakerClosed)
}

// record reports one outcome to gobreaker. The caller holds the lock.
func (b *breaker) record(ok bool) {
	done, err := b.circuit.Allow()
	if err != nil { // cannot happen while the breaker is closed
		return
	}
	if ok {
		done(nil)
	} else {
		done(errFailed)
	}
}

var breakerGuard = guard.At("breaker")

// open advances the backoff, and opens the breaker for that time. The caller holds the lock.
func (b *breaker) open(jitter float64) {
	b.doublings++
	if b.state() == BreakerClosed && b.clock.now() >= b.reopenWindowEnd {
		b.doublings = 0
	}
	b.setState(BreakerOpen)
	opened := b.current()
	breakerGuard.After(b.openTime(jitter), func() {
		b.mu.Lock()
		if b.current() == opened { // the breaker was not closed meanwhile
			b.setState(BreakerHalfOpen)
		}
		b.mu.Unlock()
		b.notify()
	})
}

// openTime returns the current backoff between OpenFor and MaxOpenFor, ± 20 %. jitter is in [0,1).
func (b *breaker) openTime(jitter float64) time.Duration {
	d := backoff.Exponential(b.config.OpenFor, b.config.MaxOpenFor, b.doublings)
	return d - d/5 + time.Duration(jitter*float64(2*(d/5)+1))
}

// setState changes the state. The caller holds the lock, and calls notify afterwards.
func (b *breaker) setState(to BreakerState) {
	from := b.current()
	b.generation.Store(uint32(from.next(to)))
	b.pending = append(b.pending, transition{from.state(), to})
}

// notify passes the pending state changes to b.changed. Only one goroutine at a time does so.
func (b *breaker) notify() {
	b.mu.Lock()
	for !b.notifying && len(b.pending) > 0 {
		t := b.pending[0]
		b.pending = b.pending[1:]
		b.notifying = true
		b.mu.Unlock()

		b.changed(t.from, t.to)

		b.mu.Lock()
		b.notifying = false
	}
	b.mu.Unlock()
}
