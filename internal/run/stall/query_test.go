package stall

import (
	"context"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kuberelay/kuberelay/internal/run/guard"
	"github.com/kuberelay/kuberelay/internal/testing/plant"
)

func TestIfAQuestionHangsTheOldAnswerIsReturned(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var monitor Monitor
		ctx, cancel := context.WithCancel(t.Context())
		defer cancel()
		go monitor.Run(ctx)
		held := make(chan struct{}, 1) // a lock of which synctest knows that it is waited for
		n := 0
		a := Query[int]{Beat: monitor.Of("status").Beat(""), Read: func() int {
			held <- struct{}{}
			defer func() { <-held }()
			n++
			return n
		}}
		ask := func(want int, current bool, within time.Duration) {
			t.Helper()
			began := time.Now()
			if v, ok := a.Get(); v != want || ok != current || time.Since(began) > within {
				t.Errorf("%d, %v after %v, want %d, %v within %v", v, ok, time.Since(began), want, current, within)
			}
		}
		ask(1, true, 0)
		held <- struct{}{}
		ask(1, false, QueryTimeout)
		for range 100 {
			ask(1, false, 0) // without waiting again, and without another goroutine
		}
		time.Sleep(20 * time.Second)
		if monitor.Err() == nil {
			t.Error("that nobody answers is not noticed")
		}
		<-held
		synctest.Wait()
		ask(3, true, 0) // the second was the one that hung
		time.Sleep(2 * time.Second)
		if err := monitor.Err(); err != nil {
			t.Errorf("after it: %v", err)
		}
	})
}

func TestAQuestionThatPanicsIsAskedAgain(t *testing.T) {
	defer guard.Listen(func(guard.Panic) {})()
	synctest.Test(t, func(t *testing.T) {
		n := 0
		a := Query[int]{Read: func() int {
			if n++; n == 1 {
				panic("planted")
			}
			return n
		}}
		if v, ok := a.Get(); v != 0 || ok {
			t.Errorf("Get of a Read that panics = %d, %v; want 0, false", v, ok)
		}
		if v, ok := a.Get(); v != 2 || !ok {
			t.Errorf("Get after the panic = %d, %v; want 2, true", v, ok)
		}
	})
}

func TestAPanicBeforeTheReadIsNoHang(t *testing.T) {
	plant.At(t, "status")
	synctest.Test(t, func(t *testing.T) {
		a := Query[int]{Read: func() int { return 1 }}
		a.Get()
		if v, ok := a.Get(); v != 1 || !ok {
			t.Errorf("Get after the panic = %d, %v; want 1, true", v, ok)
		}
	})
}

func TestManyAskAtOnce(t *testing.T) {
	a := Query[int]{Read: func() int { return 1 }}
	var all sync.WaitGroup
	for range 50 {
		all.Go(func() {
			if v, ok := a.Get(); v != 1 || !ok {
				t.Errorf("Get of a Read that panics = %d, %v; want 0, false", v, ok)
			}
		})
	}
	all.Wait()
}

// The status starts all its reads at once. One that hangs must not make the answers to
// the others look old.
func TestAnAnswerThatIsCollectedLateIsCurrent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := Query[int]{Read: func() int { return 7 }}
		for range 50 {
			wait := a.Start()
			<-time.After(2 * QueryTimeout)
			if got, current := wait(); got != 7 || !current {
				t.Fatalf("got %d, current: %t", got, current)
			}
		}
	})
}
