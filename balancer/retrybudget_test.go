package balancer

import (
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
)

// retries takes all that the budget has left.
func retries(p *Pool[string]) (n int) {
	for n < 1_000_000 && p.Retry(false, nil) {
		n++
	}
	return n
}

func TestBudget(t *testing.T) {
	for _, test := range []struct {
		name     string
		share    float64
		requests int
		want     int
	}{
		{"a few without any traffic", 0.2, 0, 30},
		{"a fifth of the traffic besides", 0.2, 1000, 230},
		{"none of the traffic", 0, 1000, 30},
		{"as much as the traffic", 1, 1000, 1030},
	} {
		t.Run(test.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := DefaultConfig()
				c.Retry.Budget = test.share
				p := NewPool[string](c, Options{})
				p.Set(testMembers(Ready, Ready))
				for range test.requests {
					picked(t, p, Request{Key: "k"})
					picked(t, p, Request{Key: "k", Tried: []string{"a"}}) // not one more request
					picked(t, p, Request{Key: "k", Held: true})           // nor this
				}
				equal(t, "retries", retries(p), test.want)
				equal(t, "one more", p.Retry(false, nil), false)
				equal(t, "one that is exempt", p.Retry(true, nil), true)

				synctest.Sleep(9 * time.Second)
				equal(t, "nine seconds later", retries(p), 0)
				synctest.Sleep(time.Second)
				equal(t, "ten seconds later", retries(p), 30)
			})
		})
	}
}

// TestOneClientCannotUseUpTheRetryBudget lets all requests of one client fail:
// its retries are limited to what its own requests add, and half of what is
// always allowed.
func TestOneClientCannotUseUpTheRetryBudget(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := newTestPool(PolicySticky, Ready, Ready)
		var failing, other Claim
		taken := func(c *Claim) (n int) {
			for n < 10_000 && p.Retry(false, c) {
				n++
			}
			return n
		}
		for range 100 {
			picked(t, p, Request{Key: "failing", Claim: &failing})
			for range 10 {
				picked(t, p, Request{Key: "other", Claim: &other})
			}
		}
		equal(t, "retries of the failing one", taken(&failing), 20+15)
		equal(t, "those that are exempt", p.Retry(true, &failing), true)
		equal(t, "retries of the other", taken(&other), 200+15)
		synctest.Sleep(10 * time.Second)
		equal(t, "ten seconds later", taken(&failing), 15)
		equal(t, "for the others then", taken(nil), 15)
	})
}

func TestExemptRetriesCostNothing(t *testing.T) {
	p := newTestPool(PolicySticky, Ready)
	for range 1000 {
		if !p.Retry(true, nil) {
			t.Fatal("an exempt retry was refused")
		}
	}
	equal(t, "retries left", retries(p), 30)
}

func TestBudgetIsExactUnderConcurrency(t *testing.T) {
	b := newBudget(0.2)
	for range 50_000 {
		b.requests.add(0)
	}
	var taken atomic.Int64
	var all sync.WaitGroup
	for range 8 {
		all.Go(func() {
			for range 2000 {
				if b.take(0, nil, wholeBudget) {
					taken.Add(1)
				}
			}
		})
	}
	all.Wait()
	equal(t, "taken", taken.Load(), int64(10_030))
}

func TestWindow(t *testing.T) {
	w := newWindow(2500 * time.Millisecond)
	equal(t, "buckets", len(w), 3)
	for _, step := range []struct {
		at   time.Duration
		add  int
		want uint64
	}{
		{0, 2, 2},
		{900 * time.Millisecond, 1, 3},
		{1 * time.Second, 10, 13},
		{2999 * time.Millisecond, 0, 13},
		{3 * time.Second, 0, 10},
		{3 * time.Second, 100, 110},
		{2 * time.Second, 7, 17}, // a clock read before the others', used after
		{0, 5, 0},                // and one that was read long before
		{4 * time.Second, 0, 107},
		{time.Hour, 0, 0},
		{time.Hour, 1, 1},
	} {
		for range step.add {
			w.add(step.at)
		}
		equal(t, fmt.Sprint("sum at ", step.at), w.sum(step.at), step.want)
	}
}

// Goroutines that enter a new second together lose no event.
func TestWindowIsExactUnderConcurrency(t *testing.T) {
	w := newWindow(10 * time.Second)
	for n := range 100 {
		now := time.Duration(n) * time.Second
		var all sync.WaitGroup
		for range 8 {
			all.Go(func() {
				for range 10 {
					w.add(now)
				}
			})
		}
		all.Wait()
		equal(t, "sum", w.sum(now), 80*uint64(min(n+1, 10)))
	}
}

// TestHedgesAreLimited asks for a second upstream for every request.
func TestHedgesAreLimited(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for name, test := range map[string]struct {
			requests, want int
		}{"little traffic": {21, 2}, "much traffic": {2000, 100}} {
			p := newTestPool(PolicySticky, Ready, Ready, Degraded)
			hedged := 0
			for range test.requests {
				a := mustPick(t, p, Request{Key: "k"})
				if b, ok := p.Hedge(Request{Key: "k", Tried: []string{a.ID()}}, 0.05); ok {
					hedged++
					if b.ID() == a.ID() || b.ID() == "c" {
						t.Fatalf("%s: %s was asked after %s", name, b.ID(), a.ID())
					}
					b.Done()
				}
				a.Done()
			}
			equal(t, name, hedged, test.want)
		}
		p := newTestPool(PolicySticky, Ready, Degraded)
		picked(t, p, Request{Key: "k"})
		if _, ok := p.Hedge(Request{Key: "k", Tried: []string{"a"}}, 1); ok {
			t.Error("a server that is not in full use was asked")
		}
		p = newTestPool(PolicySticky, Ready, Ready)
		if _, ok := p.Hedge(Request{Key: "k", Tried: []string{"a"}}, 0); ok {
			t.Error("a read was hedged with a budget of 0")
		}
		picked(t, p, Request{Key: "k"})
		retries(p)
		if _, ok := p.Hedge(Request{Key: "k", Tried: []string{"a"}}, 1); ok {
			t.Error("a read was hedged although no retry was left")
		}
	})
}

// TestSimultaneousHedgesStayWithinTheBudget has many reads be late at the same time, as
// those do that wait for a server that hangs.
func TestSimultaneousHedgesStayWithinTheBudget(t *testing.T) {
	for range 200 {
		b := newBudget(1)
		const earned = 10
		for range 2 * earned {
			b.count(0, nil)
		}
		var hedged atomic.Int32
		var all sync.WaitGroup
		begin := make(chan struct{})
		for range 2 * earned {
			all.Go(func() {
				<-begin
				if b.hedge(0, 0.5, nil) {
					hedged.Add(1)
				}
			})
		}
		close(begin)
		all.Wait()
		if n := hedged.Load(); n != earned {
			t.Fatalf("%d reads were hedged, want %d", n, earned)
		}
	}
}

func TestHedgeBurstIsLimited(t *testing.T) {
	b := newBudget(1)
	for range 10_000 {
		b.count(0, nil)
	}
	hedged := 0
	for b.hedge(time.Hour, 0.05, nil) {
		hedged++
	}
	equal(t, "hedges an hour after the traffic", hedged, minHedgeBurst)
}

func TestOneClientCannotUseUpTheHedges(t *testing.T) {
	b := newBudget(1)
	var slow, other Claim
	for range 200 {
		b.count(0, &other)
	}
	hedges := func(c *Claim) (n int) {
		for b.hedge(0, 0.05, c) {
			n++
		}
		return n
	}
	equal(t, "hedges of a client that has earned none", hedges(&slow), minHedgeBurst-reservedHedges)
	equal(t, "hedges of the other client", hedges(&other), reservedHedges)
}
