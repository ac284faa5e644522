package h2client

import (
	"errors"
	"os"
	"testing"
	"testing/synctest"
	"time"
)

// TestEachRequestHasItsOwnHeaderTimeout, although they share a timer, and the earliest one is not needed.
func TestEachRequestHasItsOwnHeaderTimeout(t *testing.T) {
	play(t, func(t *testing.T, s *scene) {
		_, p := s.watch()
		send := func(timeout time.Duration) *call {
			return s.send(Request{Target: "/", Host: "a", HeaderTimeout: timeout})
		}
		began := time.Now()
		last, first, responded := send(300*time.Millisecond), send(200*time.Millisecond), send(100*time.Millisecond)
		p.header(7, true, ":status", "200")
		if _, err := responded.all(); err != nil {
			t.Error(err)
		}
		for i, c := range []*call{first, last} {
			_, err := c.all()
			if want := time.Duration(i+2) * 100 * time.Millisecond; !errors.Is(err, os.ErrDeadlineExceeded) || time.Since(began) != want {
				t.Errorf("%v after %v, want a timeout after %v", err, time.Since(began), want)
			}
		}
	})
}

func TestEachWindowIsReviewedAPeriodAfterItsStart(t *testing.T) {
	play(t, func(t *testing.T, s *scene) {
		first, p := s.watch()
		time.Sleep(period / 2)
		second := s.get()
		p.header(3, false, ":status", "200")
		for _, want := range [][2]bool{{false, true}, {false, false}} {
			time.Sleep(period / 2)
			synctest.Wait()
			if got := [2]bool{isActive(first.body()), isActive(second.body())}; got != want {
				t.Errorf("active: %v, want %v", got, want)
			}
		}
	})
}

func isActive(b *Body) bool {
	b.c.mu.Lock()
	defer b.c.mu.Unlock()
	return b.window.active != nil
}
