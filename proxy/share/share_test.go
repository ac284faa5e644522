package share

import (
	"context"
	"flag"
	"io"
	"math/rand/v2"
	"net/http"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kuberelay/kuberelay/internal/testing/plant"
	"github.com/kuberelay/kuberelay/internal/testing/testenv"
)

func TestAWatchWithoutATwinHasNoFeed(t *testing.T) {
	inWorld(t, func(w *world) {
		w.watch(origin, "")
		w.watch(origin, "&labelSelector=a")
		w.happen(0)
		w.want(2, 0, 0)
		w.wantRequests(2)
		w.wantTruth()
	})
}

func TestAThousandWatchesCostOne(t *testing.T) {
	inWorld(t, func(w *world) {
		w.startSharing(1000)
		for _, disturb := range []func(){w.crash, func() { synctest.Sleep(lifetime) }} {
			w.happen(0)
			disturb()
			w.happen(0)
			w.want(1, 1, 1000)
			w.wantRequests(1)
			w.wantTruth()
		}
	})
}

func TestANewcomerJoinsByItsVersion(t *testing.T) {
	for name, test := range map[string]struct{ after, requests int }{
		"at the beginning of the ring": {origin + 1, 0},
		"inside the ring":              {origin + 2, 0},
		"ahead of the feed":            {origin + 4, 0},
		"before the ring":              {origin, 1},
		"with an initial state":        {0, 1},
	} {
		t.Run(name, func(t *testing.T) {
			inWorld(t, func(w *world) {
				w.happen(0)
				w.startSharing(2)
				w.happen(0)
				w.happen(0)
				w.watch(test.after, "")
				w.want(1, 1, 3)
				w.wantRequests(test.requests)
				w.happen(0)
				w.happen(0)
				w.wantTruth()
			})
		})
	}
}

func TestWatchesWithInitialStatesShareWhatFollows(t *testing.T) {
	inWorld(t, func(w *world) {
		w.happen(0)
		for range 5 {
			w.watch(0, "&sendInitialEvents=true")
		}
		w.want(1, 1, 5)
		w.happen(0)
		w.wantTruth()
	})
}

func TestAFeedServesItsOwnTransportOnly(t *testing.T) {
	inWorld(t, func(w *world) {
		w.startSharing(2)
		w.happen(0)
		w.server = newServer()
		other := w.watch(origin, "")
		w.want(1, 2, 3)
		if got, _ := other.result(); got != "" {
			t.Errorf("it got %s", got)
		}
	})
}

func TestASlowClientFallsOutAloneAndJoinsAgain(t *testing.T) {
	inWorld(t, func(w *world) {
		w.startSharing(3)
		w.clients[0].stall.Store(int64(time.Minute))
		for range 7 {
			w.happen(ringBytes / 4)
			synctest.Sleep(time.Second)
		}
		if kept := processRings.bytes.Load(); kept > ringBytes {
			t.Errorf("the ring has %d bytes", kept)
		}
		w.wantRequests(0)
		synctest.Sleep(time.Minute)
		w.want(1, 1, 3)
		w.wantRequests(1)
		w.wantTruth()
	})
}

func TestEachClientHasItsOwnEndAndBookmarks(t *testing.T) {
	inWorld(t, func(w *world) {
		first := w.watch(origin, "&timeoutSeconds=20")
		w.want(1, 0, 0)
		starter, marked, endless := w.watch(origin, ""), w.watch(origin, "&allowWatchBookmarks=true&timeoutSeconds=7200"), w.watch(origin, "")
		w.want(1, 1, 4)
		starter.leave()
		w.send("BOOKMARK")
		synctest.Sleep(17 * time.Second)
		starter.wantEnd(context.Canceled)
		first.wantEnd(nil)
		synctest.Sleep(2 * time.Second)
		first.wantEnd(io.EOF)
		if id := first.seat.SharedWatch(); id == "" || id == "personal" {
			t.Errorf("the shared watch has the Audit-ID %q", id)
		}
		for c, want := range map[*client]string{marked: frameOf("BOOKMARK", origin, 0), endless: ""} {
			if got, _ := c.result(); got != want {
				t.Errorf("got %q, want %q", got, want)
			}
		}
		synctest.Sleep(time.Hour)
		marked.wantEnd(nil)
		w.want(1, 1, 2)
		synctest.Sleep(time.Hour)
		marked.wantEnd(io.EOF)
		endless.wantEnd(nil)
	})
}

func TestARightThatIsTakenAwayEndsWatchesInTime(t *testing.T) {
	inWorld(t, func(w *world) {
		w.startSharing(2)
		w.change(func() { w.code = http.StatusForbidden })
		synctest.Sleep(authorizedFor)
		for range 3 {
			w.watch(origin, "")
		}
		w.want(1, 1, 2)
		synctest.Sleep(lifetime - authorizedFor)
		for _, c := range w.clients {
			c.wantEnd(errRefused)
		}
	})
}

func TestOneRequestAuthorizesAllNewcomers(t *testing.T) {
	inWorld(t, func(w *world) {
		w.startSharing(2)
		synctest.Sleep(authorizedFor)
		for range 50 {
			w.watch(origin, "")
		}
		w.want(1, 1, 52)
		w.wantRequests(1)
	})
}

func TestNobodyWaitsLongForAnotherRequest(t *testing.T) {
	inWorld(t, func(w *world) {
		w.startSharing(2)
		synctest.Sleep(authorizedFor)
		w.change(func() { w.latency = time.Hour })
		w.watch(origin, "")
		synctest.Sleep(time.Second)
		w.change(func() { w.latency = 0 })
		w.watch(origin, "")
		synctest.Sleep(responseTimeout)
		w.want(1, 1, 3)
	})
}

func TestOnlyTheClientWhoseVersionIsTooOldGetsTheError(t *testing.T) {
	inWorld(t, func(w *world) {
		w.happen(0)
		w.oldest = w.version()
		before := w.watch(w.version(), "")
		synctest.Sleep(time.Second)
		old := w.watch(origin, "")
		synctest.Sleep(0)
		after := w.watch(w.version(), "")
		w.want(1, 1, 2)
		old.wantEnd(io.EOF)
		for c, want := range map[*client]string{before: "", old: frameOf("ERROR", 0, 0), after: ""} {
			if got, _ := c.result(); got != want {
				t.Errorf("got %q, want %q", got, want)
			}
		}
	})
}

func TestEventsThatCannotBeSharedPartTheClients(t *testing.T) {
	for name, send := range map[string]func(w *world){
		"too long":           func(w *world) { w.happen(ringBytes + 2*readBytes) },
		"out of order":       func(w *world) { w.send("ADDED") },
		"of an unknown type": func(w *world) { w.send("NEW") },
	} {
		t.Run(name, func(t *testing.T) {
			inWorld(t, func(w *world) {
				w.startSharing(2)
				send(w)
				w.want(2, 0, 0)
				w.wantTruth()
			})
		})
	}
}

func TestWatchesGoOnDespiteAPanic(t *testing.T) {
	for _, panics := range []func(*testing.T) *plant.Panic{
		func(t *testing.T) *plant.Panic { return plant.At(t, "shared watch") },
		func(t *testing.T) *plant.Panic { return plant.At(t, "shared watch's timer") },
	} {
		inWorld(t, func(w *world) {
			planted := panics(w.t)
			w.watch(origin, "")
			w.watch(origin, "")
			planted.Await()
			w.want(1, 1, 2)
			w.happen(0)
			w.wantTruth()
		})
	}
}

var seeds = flag.Int("seeds", 0, "how many histories TestEveryClientGetsTheHistory tries; 0: a few")

// Clients come, stall and leave while events happen and the API server crashes.
func TestEveryClientGetsTheHistory(t *testing.T) {
	histories := *seeds
	if histories == 0 {
		histories = testenv.Size(6, 24)
	}
	for seed := range uint64(histories) {
		t.Run(strconv.FormatUint(seed, 10), func(t *testing.T) {
			inWorld(t, func(w *world) {
				random := rand.New(rand.NewPCG(seed, 0))
				w.plain = seed%3 == 0
				processRings.bytes.Add(allRingsBytes) // short rings
				processRings.rings.Add(255)
				defer processRings.bytes.Add(-allRingsBytes)
				defer processRings.rings.Add(-255)
				w.startSharing(2)
				for range 200 {
					w.step(random)
				}
				for _, c := range w.clients {
					c.stall.Store(0)
				}
				synctest.Sleep(5 * time.Minute)
				w.wantTruth()
			})
		})
	}
}

func (w *world) step(random *rand.Rand) {
	anyone := w.clients[random.IntN(len(w.clients))]
	switch n := random.IntN(100); {
	case n < 45:
		w.happen(random.IntN(1 << random.IntN(18)))
	case n < 52:
		w.watch(max(origin, w.version()+2-random.IntN(12)), strings.Repeat("&timeoutSeconds=90", random.IntN(2)))
	case n < 54:
		w.watch(0, "")
	case n < 57:
		anyone.leave()
	case n < 64:
		anyone.stall.Store(random.Int64N(int64(3 * time.Minute)))
	case n < 66:
		w.crash()
	case n < 70:
		w.send("BOOKMARK")
	default: // the next step races with the timers that end now
		time.Sleep([]time.Duration{time.Millisecond, settleTime, settleTime + time.Millisecond, authorizedFor, time.Minute}[random.IntN(5)])
	}
}
