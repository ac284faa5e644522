package balancer

import (
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// OnBreaker may need a lock that the pool's user holds: the recovery of a
// member must not cause a deadlock then.
func TestAMemberCanRecoverWhileItsUserHoldsALock(t *testing.T) {
	for _, back := range []struct {
		name string
		do   func(*Pool[string])
	}{
		{"SetClass", func(p *Pool[string]) { p.SetClass("a", Ready) }},
		{"Set", func(p *Pool[string]) { p.Set(testMembers(Ready, Ready)) }},
		{"HalfOpenResult", func(p *Pool[string]) { p.HalfOpenResult("a", true); p.SetClass("a", Ready) }},
	} {
		t.Run(back.name, func(t *testing.T) {
			var users sync.Mutex
			recorded := make(chan BreakerState, 10)
			p := NewPool[string](DefaultConfig(), Options{OnBreaker: func(_ string, _, to BreakerState) {
				users.Lock()
				defer users.Unlock()
				recorded <- to
			}})
			p.Set(testMembers(Ready, Ready))
			run(t, p)
			report(t, p, "a", times(5, Failure)...)
			p.SetClass("a", Down)
			done := make(chan struct{})
			go func() {
				users.Lock()
				defer users.Unlock()
				back.do(p)
				close(done)
			}()
			select {
			case <-done:
			case <-time.After(time.Minute):
				t.Fatal("it waits for the lock that its caller holds")
			}
			equal(t, "breaker", status(t, p, "a").Breaker, BreakerClosed)
			equal(t, "heard", []BreakerState{<-recorded, <-recorded}, []BreakerState{BreakerOpen, BreakerClosed})
		})
	}
}

func TestASlowHookDelaysNoRequest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		last := map[string]BreakerState{}
		p := NewPool[string](DefaultConfig(), Options{OnBreaker: func(id string, from, to BreakerState) {
			time.Sleep(time.Hour)
			if from != last[id] {
				t.Errorf("%s was %s, and now it is said to have been %s", id, last[id], from)
			}
			last[id] = to
		}})
		p.Set(testMembers(Ready, Ready))
		run(t, p)
		start := time.Now()
		for range 2 * maxChanges { // many more than fit into the queue
			report(t, p, "a", times(5, Failure)...)
			p.SetClass("a", Down)
			p.SetClass("a", Ready)
		}
		report(t, p, "b", times(5, Failure)...)
		equal(t, "time that it took", time.Since(start), time.Duration(0))
		p.changes.mu.Lock()
		n := len(p.changes.queue)
		p.changes.mu.Unlock()
		if most := maxChanges + 1; n > most { // one for each other member
			t.Errorf("%d changes wait, want at most %d", n, most)
		}
		synctest.Sleep((maxChanges + 2) * time.Hour)
		equal(t, "what was heard last", last, map[string]BreakerState{"a": BreakerClosed, "b": BreakerHalfOpen})
	})
}
