package guard

import (
	"context"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

var testGuard = At("guard's own tests")

// heard collects the panics of a test.
func heard(t *testing.T) func() []Panic {
	var mu sync.Mutex
	var all []Panic
	t.Cleanup(Listen(func(p Panic) {
		mu.Lock()
		defer mu.Unlock()
		all = append(all, p)
	}))
	return func() []Panic {
		mu.Lock()
		defer mu.Unlock()
		return all
	}
}

func TestAPanicEndsOnlyTheWorkThatPanicked(t *testing.T) {
	for name, run := range map[string]func(f func()){
		"Do":   func(f func()) { testGuard.Do(f) },
		"Go":   func(f func()) { testGuard.Go(f) },
		"GoIn": func(f func()) { var g sync.WaitGroup; testGuard.GoIn(&g, f); g.Wait() },
		"After": func(f func()) {
			testGuard.After(time.Millisecond, f)
			time.Sleep(time.Second)
		},
		"OnDone": func(f func()) {
			ctx, cancel := context.WithCancel(context.Background())
			testGuard.OnDone(ctx, f)
			cancel()
		},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				panics := heard(t)
				ran := 0
				run(func() {
					if ran++; ran > 1 {
						return // the func of a timer or of a context's end is tried again
					}
					var none []int
					none[ran] = 1
				})
				time.Sleep(time.Minute)
				all := panics()
				if len(all) != 1 || all[0].Where != testGuard.Name() {
					t.Fatalf("heard %v", all)
				}
				if !strings.Contains(string(all[0].Stack), "guard_test.go") {
					t.Errorf("the stack does not lead to the panic:\n%s", all[0].Stack)
				}
			})
		})
	}
}

func TestALoopThatPanicsStartsAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		panics := heard(t)
		begin, runs := time.Now(), 0
		testGuard.Keep(t.Context(), func() {
			if runs++; runs < 4 {
				panic("again")
			}
		})
		if runs != 4 || len(panics()) != 3 || time.Since(begin) != 3*pause {
			t.Errorf("%d runs, %d panics in %v", runs, len(panics()), time.Since(begin))
		}
		ctx, cancel := context.WithCancel(t.Context())
		testGuard.Keep(ctx, func() { cancel(); panic("at the end") })
	})
}

// Other goroutines wait for the cleanup, and would hang without it.
func TestCleanupRunsDespiteAPanic(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		panics := heard(t)
		runs, followed := 0, 0
		twice := func() {
			if runs++; runs%2 == 1 {
				panic("again")
			}
		}
		follow := func() { followed++ }
		var group sync.WaitGroup
		testGuard.GoLoopIn(t.Context(), &group, twice, follow)
		group.Wait()
		testGuard.GoLoop(t.Context(), twice)
		synctest.Sleep(time.Minute)
		ctx, cancel := context.WithCancel(t.Context())
		OnDoneWith(ctx, testGuard, func(do func(), of context.Context) {
			if of.Err() == nil {
				t.Error("called before the end of its context")
			}
			do()
		}, twice)
		testGuard.OnDone(ctx, func() {}, follow)
		cancel()
		synctest.Sleep(time.Minute)
		if runs != 6 || followed != 2 || len(panics()) != 3 {
			t.Errorf("%d runs, %d of what follows and %d panics, want 6, 2 and 3", runs, followed, len(panics()))
		}
	})
}

func TestAPlantedPanicComesOnce(t *testing.T) {
	panics := heard(t)
	clear := testGuard.Plant("planted", 1)
	ran := 0
	for range 2 {
		testGuard.Do(func() { ran++ })
	}
	if ran != 1 || len(panics()) != 1 || panics()[0].Value != "planted" {
		t.Errorf("ran %d times, heard %v", ran, panics())
	}
	if left := clear(); left != 0 {
		t.Errorf("%d planted panics are left", left)
	}
	if !slices.Contains(Places(), testGuard) {
		t.Error("the place is not among all")
	}
}

func TestAListenerThatPanicsDoesNoHarm(t *testing.T) {
	t.Cleanup(Listen(func(Panic) { panic("the listener's own") }))
	panics := heard(t)
	if testGuard.Do(func() { panic("first") }) || len(panics()) != 1 {
		t.Errorf("heard %v", panics())
	}
}

func TestTwoPlacesCannotHaveOneName(t *testing.T) {
	defer func() {
		if recover() == nil {
			t.Error("the second one was taken")
		}
	}()
	At(testGuard.Name())
}

// Every request passes several guards.
func TestAGuardAllocatesNothing(t *testing.T) {
	n := 0
	add := func(by int) (sum int) {
		testGuard.Do(func() { n += by; sum = n })
		return sum
	}
	if got := testing.AllocsPerRun(1000, func() { add(1) }); got != 0 {
		t.Errorf("%v allocations a run", got)
	}
}

func BenchmarkDo(b *testing.B) {
	n := 0
	for b.Loop() {
		testGuard.Do(func() { n++ })
	}
}
