package lock

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestAWaiterThatGivesUpLearnsHowLongTheMutexIsHeld(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := New("a reload", time.Minute, nil)
		m.Lock()
		if m.TryLock() {
			t.Fatal("a held mutex was taken")
		}
		err := m.Await(t.Context(), 3*time.Second)
		if _, busy := errors.AsType[*BusyError](err); !busy || !strings.HasPrefix(err.Error(), "a reload that began 3s ago has not ended") {
			t.Errorf("Await() = %v", err)
		}
	})
	if got, want := (&BusyError{holder: "a reload"}).Error(), "timed out waiting for a reload: try again"; got != want {
		t.Errorf("between two holders: %q, want %q", got, want)
	}
}

func TestWaitersAreServedInOrder(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		m := New("a reload", time.Minute, nil)
		m.Lock()
		var order []int
		for i := range 3 {
			go func() {
				if m.Await(t.Context(), time.Second) == nil {
					order = append(order, i)
					m.Unlock()
				}
			}()
			synctest.Wait()
		}
		m.Unlock()
		m.Lock()
		if !slices.Equal(order, []int{0, 1, 2}) {
			t.Errorf("served: %v", order)
		}
	})
}

func TestAnEndedContextGetsOnlyAFreeMutex(t *testing.T) {
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	m := New("a reload", time.Minute, nil)
	if free, held := m.Await(ctx, time.Hour), m.Await(ctx, time.Hour); free != nil || held == nil {
		t.Errorf("free: %v; held: %v", free, held)
	}
}
