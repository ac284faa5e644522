package balancer

import (
	"fmt"
	"math"
	"math/rand/v2"
	"testing"
	"testing/synctest"
	"time"
)

const (
	nearLatency = 10 * time.Millisecond
	farLatency  = 300 * time.Millisecond
	// sampleInterval is the default interval of health checks.
	sampleInterval = 2 * time.Second
)

// regions is a sticky pool of three members, and one client that starts at a.
type regions struct {
	*Pool[string]
	t       *testing.T
	latency func(id string) time.Duration
	at      string      // where the client's latest request went
	moved   []time.Time // when that has changed
	reports []string    // the calls of OnFaster
}

func withRegions(t *testing.T, test func(r *regions)) {
	synctest.Test(t, func(t *testing.T) {
		r := &regions{Pool: newTestPool(PolicySticky, Ready, Suspect, Suspect), t: t}
		defer r.Set(nil)
		r.options.OnFaster = func(from, to string, fromLatency, toLatency time.Duration) {
			r.reports = append(r.reports, fmt.Sprint(from, " ", fromLatency, " to ", to, " ", toLatency))
		}
		r.at = ask(r.Pool, Request{Key: "k"})
		r.SetClass("b", Ready)
		r.SetClass("c", Ready)
		r.place(farLatency, nearLatency, farLatency)
		test(r)
	})
}

// place gives the members constant latencies.
func (r *regions) place(latencies ...time.Duration) {
	r.latency = func(id string) time.Duration { return latencies[id[0]-'a'] }
}

// probe takes samples for some time, while the client sends nothing.
func (r *regions) probe(d time.Duration) {
	for range d / sampleInterval {
		synctest.Sleep(sampleInterval)
		for _, id := range []string{"a", "b", "c"} {
			r.ObserveLatency(id, r.latency(id))
		}
	}
}

// send takes samples for some time, and sends a request after each.
func (r *regions) send(d time.Duration, request Request) {
	request.Key = "k"
	for range d / sampleInterval {
		r.probe(sampleInterval)
		at := ask(r.Pool, request)
		if at != r.at {
			r.moved = append(r.moved, time.Now())
		}
		r.at = at
	}
}

func (r *regions) read(d time.Duration) { r.send(d, Request{Kind: QuorumRead}) }

func TestAClientMovesToAFasterMember(t *testing.T) {
	withRegions(t, func(r *regions) {
		r.read(readyBeforeMoves - sampleInterval)
		equal(t, "before the member has been ready for 30 s", r.at, "a")
		r.read(sampleInterval)
		equal(t, "after that", r.at, "b")
		r.read(time.Hour)
		equal(t, "reports", r.reports, []string{"a 300ms to b 10ms"})
	})
}

func TestWhichMemberIsFaster(t *testing.T) {
	const ms = time.Millisecond
	for name, c := range map[string]struct {
		a, b, c time.Duration
		want    string
	}{
		"the fastest of two faster ones":   {300 * ms, 100 * ms, 10 * ms, "c"},
		"just clearly faster":              {176 * ms, 100 * ms, 176 * ms, "b"},
		"not clearly faster":               {175 * ms, 100 * ms, 175 * ms, "a"},
		"many times faster, but by little": {20 * ms, ms, ms, "a"},
		"an unknown one is not faster":     {300 * ms, 0, -ms, "a"},
		"an unknown one is not slower":     {0, ms, ms, "a"},
		"a known one beside an unknown":    {300 * ms, 0, ms, "c"},
		"the largest value is not faster":  {300 * ms, math.MaxInt64, math.MaxInt64, "a"},
	} {
		withRegions(t, func(r *regions) {
			r.place(c.a, c.b, c.c)
			r.read(time.Minute)
			equal(t, name, r.at, c.want)
		})
	}
}

func TestWhatGoesBeforeSpeed(t *testing.T) {
	for name, prepare := range map[string]func(r *regions){
		"a suspect member":  func(r *regions) { r.SetClass("b", Suspect) },
		"a degraded member": func(r *regions) { r.SetClass("b", Degraded) },
		"another cluster":   func(r *regions) { r.SetClass("b", Misconfigured) },
		"a drain":           func(r *regions) { r.Drain("b", true) },
		"an open breaker":   func(r *regions) { r.OpenBreaker("b", "") },
		"an avoided member": func(r *regions) { r.Avoid("b", ClientLeft) },
		"a write in flight": func(r *regions) { r.t.Cleanup(mustPick(r.t, r.Pool, Request{Key: "k", Kind: Write}).Done) },
	} {
		withRegions(t, func(r *regions) {
			prepare(r)
			r.read(5 * time.Minute)
			r.MoveToFaster()
			r.read(sampleInterval)
			equal(t, name, r.at, "a")
		})
	}
}

func TestOnlyAClientsReadMovesItToAFasterMember(t *testing.T) {
	for name, request := range map[string]Request{
		"writes":                  {Kind: Write},
		"exec sessions":           {Kind: Upgrade},
		"kuberelay's requests":    {Own: true},
		"passthrough connections": {Passthrough: true},
	} {
		withRegions(t, func(r *regions) {
			r.send(time.Minute, request)
			equal(t, name, r.at, "a")
		})
	}
	withRegions(t, func(r *regions) {
		r.send(time.Minute, Request{Kind: Write})
		r.read(stayAfterWrite)
		equal(t, "30 s after a write", r.at, "a")
		r.read(sampleInterval)
		equal(t, "after that", r.at, "b")
	})
}

func TestAnUnknownLatencyDiscardsTheSamples(t *testing.T) {
	withRegions(t, func(r *regions) {
		r.probe(time.Minute)
		r.ObserveLatency("b", 0)
		r.ObserveLatency("removed", time.Second)
		equal(t, "latency", status(t, r.Pool, "b").Latency, time.Duration(0))
		r.read((latencySamples - 1) * sampleInterval)
		equal(t, "with nine samples", r.at, "a")
		equal(t, "latency", status(t, r.Pool, "b").Latency, nearLatency)
		r.read(sampleInterval)
		equal(t, "with ten", r.at, "b")
	})
}

func TestOldSamplesMoveNoClient(t *testing.T) {
	withRegions(t, func(r *regions) {
		r.probe(time.Minute)
		synctest.Sleep(maxSampleAge + time.Second)
		equal(t, "after a pause", ask(r.Pool, Request{Key: "k"}), "a")
		r.probe(sampleInterval)
		r.MoveToFaster()
		synctest.Sleep(time.Minute)
		equal(t, "after a pause that began with MoveToFaster", ask(r.Pool, Request{Key: "k"}), "b")
		equal(t, "reports", r.reports, []string{"a 300ms to b 10ms"})
	})
}

func TestOnlyTheMovesOfClientsAreReported(t *testing.T) {
	withRegions(t, func(r *regions) {
		own := Request{Key: "kuberelay", Auxiliary: true}
		r.Drain("b", true)
		r.Drain("c", true)
		equal(t, "before", ask(r.Pool, own), "a")
		r.Drain("b", false)
		r.probe(time.Minute)
		r.MoveToFaster()
		equal(t, "after", ask(r.Pool, own), "b")
		equal(t, "reports", r.reports, []string{"a 300ms to b 10ms"})
	})
}

func TestAFirstChoiceSkipsSlowerMembers(t *testing.T) {
	for name, c := range map[string]struct {
		prepare func(r *regions)
		want    []int
	}{
		"all go to the fastest":       {func(*regions) {}, []int{0, 30, 0}},
		"an unknown one is no slower": {func(r *regions) { r.ObserveLatency("c", 0) }, []int{0, 15, 15}},
		"slower ones replace it":      {func(r *regions) { r.Drain("b", true) }, []int{15, 0, 15}},
	} {
		withRegions(t, func(r *regions) {
			r.probe(2 * bindingIdle)
			c.prepare(r)
			clients := &crowd{Pool: r.Pool, keys: keys(30), at: map[string]string{}}
			clients.read(time.Minute) // which is long enough to even out
			equal(t, name, clients.counts(), c.want)
		})
	}
}

func TestAnAvoidedMemberMakesNoOtherSlower(t *testing.T) {
	withRegions(t, func(r *regions) {
		r.place(farLatency, nearLatency, farLatency/3)
		r.Avoid("b", ClientLeft)
		r.read(time.Minute)
		equal(t, "member", r.at, "c")
	})
}

func TestJitterMovesNoClientInAnHour(t *testing.T) {
	for seed := range uint64(20) {
		withRegions(t, func(r *regions) {
			random := rand.New(rand.NewPCG(seed, 0))
			r.latency = func(string) time.Duration {
				return nearLatency + time.Duration(random.Int64N(int64(300*time.Millisecond)))
			}
			r.read(time.Hour)
			if len(r.moved) > 0 {
				t.Errorf("seed %d: moves: %q", seed, r.reports)
			}
		})
	}
}

func TestMembersThatTakeTurnsMoveAClientOnceInTenMinutes(t *testing.T) {
	withRegions(t, func(r *regions) {
		for range 30 {
			r.place(farLatency, nearLatency, farLatency)
			r.read(time.Minute)
			r.place(nearLatency, farLatency, farLatency)
			r.read(time.Minute)
		}
		equal(t, "moves in an hour", len(r.moved), 6)
		for i := 1; i < len(r.moved); i++ {
			if gap := r.moved[i].Sub(r.moved[i-1]); gap < 10*time.Minute {
				t.Errorf("two moves are %v apart", gap)
			}
		}
	})
}

func TestComparingLatenciesAllocatesNothing(t *testing.T) {
	withRegions(t, func(r *regions) {
		r.probe(latencySamples * sampleInterval) // b is faster, but has not been ready for long enough
		c := r.current.Load().entries
		leaveA := Request{Key: "other", Tried: []string{"a"}}
		leaveB := Request{Key: "other", Tried: []string{"b"}}
		allocations := testing.AllocsPerRun(10, func() {
			r.bindings.lock(r.clock.now())
			moveIfSlower(&r.bindings, c, c[0], r.bindings.hash("k"), r.clock.now())
			r.bindings.mu.Unlock()
			roundTrip(r.Pool, leaveA, Success)
			roundTrip(r.Pool, leaveB, Success)
		})
		equal(t, "allocations", allocations, 0.0)
	})
}

func TestClientsDoNotAllMoveToTheFirstMemberThatAcceptsThem(t *testing.T) {
	withRegions(t, func(r *regions) {
		r.SetClass("b", Suspect)
		r.SetClass("c", Suspect)
		readAll := func() map[string]int {
			clients := map[string]int{}
			for n := range 60 {
				clients[ask(r.Pool, Request{Key: fmt.Sprint(n), Kind: QuorumRead})]++
			}
			return clients
		}
		equal(t, "at first", readAll(), map[string]int{"a": 60})
		r.place(farLatency, nearLatency, nearLatency)
		r.SetClass("b", Ready)
		r.probe(2 * sampleInterval)
		r.SetClass("c", Ready)
		r.probe(readyBeforeMoves - sampleInterval)
		if clients := readAll(); clients["a"] == 0 || clients["b"] == 0 || clients["c"] > 0 {
			t.Errorf("while only b accepts moves, the members have %v clients", clients)
		}
		r.probe(2 * sampleInterval)
		if clients := readAll(); clients["a"] > 0 || clients["c"] == 0 {
			t.Errorf("once both do, the members have %v clients", clients)
		}
	})
}
