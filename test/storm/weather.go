package main

import (
	"context"
	"math/rand/v2"
	"sync"
	"time"
)

// A trouble is something that happens to a whole API server. Afterwards the
// server must be up.
type trouble struct {
	name string
	on   func(a *apiServer, pause func())
}

var troubles = []trouble{
	{"API server killed and back", func(a *apiServer, pause func()) {
		a.kill()
		pause()
		a.mustUp()
	}},
	{"API server stopped and continued", func(a *apiServer, pause func()) {
		a.freeze()
		pause()
		a.thaw()
	}},
	{"API server stopped, killed and back", func(a *apiServer, pause func()) { // what is in flight is lost all at once
		a.freeze()
		time.Sleep(700 * time.Millisecond)
		a.kill()
		pause()
		a.mustUp()
	}},
	{"API server's connections reset", func(a *apiServer, _ func()) { a.cutAll() }},
}

// mustUp starts it again. Another process may have taken the port meanwhile, for a
// moment, as its own end of a connection.
func (a *apiServer) mustUp() {
	for begin := time.Now(); ; time.Sleep(50 * time.Millisecond) {
		err := a.up()
		if err == nil {
			return
		}
		if time.Since(begin) > 20*time.Second {
			a.storm.find("the storm itself failed", "%v", err)
			return
		}
	}
}

// weather is when API servers were in trouble: a request then may fail.
type weather struct {
	mu      sync.Mutex
	ongoing int       // troubles that go on; guarded by mu
	until   time.Time // the end of the last one; guarded by mu
}

// clearing is how long a trouble may still have effects after its end.
const clearing = 5 * time.Second

func (w *weather) begin() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.ongoing++
}

func (w *weather) end() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.ongoing--
	w.until = time.Now()
}

// fair reports whether nothing was wrong from begin until now.
func (w *weather) fair(begin time.Time) bool {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.ongoing == 0 && begin.Sub(w.until) > clearing
}

// trouble causes troubles until the context ends; all servers are up then.
func (s *storm) trouble(ctx context.Context, rng *rand.Rand) {
	cards := newDeck(rng, troubles)
	for s.sleep(ctx, time.Duration(300+rng.IntN(2000))*time.Millisecond) {
		t := cards.next()
		a := s.servers[rng.IntN(len(s.servers))]
		pause := time.Duration(100+rng.IntN(3000)) * time.Millisecond
		s.note("weather", "%s: %s, %v", a.name, t.name, pause)
		s.count(t.name)
		s.weather.begin()
		t.on(a, func() { s.sleep(ctx, pause) })
		s.weather.end()
	}
}

// deck deals its cards in a random order, all of them before any comes again.
type deck[T any] struct {
	rng   *rand.Rand
	cards []T
	dealt int
}

func newDeck[T any](rng *rand.Rand, cards []T) *deck[T] {
	return &deck[T]{rng: rng, cards: append([]T(nil), cards...)}
}

func (d *deck[T]) next() T {
	if d.dealt%len(d.cards) == 0 {
		d.rng.Shuffle(len(d.cards), func(i, j int) { d.cards[i], d.cards[j] = d.cards[j], d.cards[i] })
	}
	d.dealt++
	return d.cards[(d.dealt-1)%len(d.cards)]
}
