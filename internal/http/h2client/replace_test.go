package h2client

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kuberelay/kuberelay/internal/net/silence"
)

// giveUpAfter cancels a request that has had no response for a time, and reports whether its connection is
// being replaced.
func (s *scene) giveUpAfter(wait time.Duration) bool {
	c := s.get()
	<-time.After(wait)
	c.cancel(context.Canceled)
	synctest.Wait()
	return s.State(time.Now()).Replacing
}

func TestOnlyASlowFailureReplacesAConnection(t *testing.T) {
	for _, c := range []struct {
		status string // empty: the client gives up
		after  time.Duration
		want   bool
	}{
		{"", slowFailure, true},
		{"504", slowFailure, true},
		{"", slowFailure - 1, false},
		{"500", slowFailure - 1, false},
		{"200", slowFailure, false},
		{"429", slowFailure, false},
	} {
		play(t, func(t *testing.T, s *scene) {
			request, p := s.get(), s.accept()
			if <-time.After(c.after); c.status != "" {
				p.header(1, true, ":status", c.status)
				<-request.done
			}
			request.cancel(context.Canceled)
			if synctest.Wait(); s.State(time.Now()).Replacing != c.want {
				t.Errorf("status %q after %v: replacing is %t", c.status, c.after, !c.want)
			}
		})
	}
}

func TestAConnectionStaysInUseIfItsReplacementIsSlowOrFails(t *testing.T) {
	play(t, func(t *testing.T, s *scene) {
		_, p := s.watch()
		s.giveUpAfter(slowFailure)
		next := s.get()
		p.got("HEADERS 3", "CANCEL 3")
		<-time.After(ReplacementWait)
		p.got("HEADERS 5")
		s.silent().conn.Close()
		p.serves(5, next)
		if s.giveUpAfter(slowFailure) || !s.Ready() {
			t.Error("the connection is given up, or replaced again within 10 s")
		}
	})
}

func TestANewWatchUsesNoConnectionThatIsOlderThanAReplacement(t *testing.T) {
	play(t, func(t *testing.T, s *scene) {
		s.watch()
		s.Dial()
		spare := s.accept()
		s.giveUpAfter(slowFailure)
		s.accept().serves(1, s.get())
		spare.got("end")
	})
}

func TestStreamsThatCannotMoveKeepAtMostEightConnectionsOpen(t *testing.T) {
	play(t, func(t *testing.T, s *scene) {
		s.evidence = func() silence.Evidence { return silence.Evidence{} }
		_, first := s.watch()
		servers := []*server{first}
		for len(servers) < 20 && s.giveUpAfter(replaceInterval) {
			_, next := s.watch()
			servers = append(servers, next)
			for _, p := range servers {
				p.data(1, false, "event")
			}
		}
		if len(servers) != 9 {
			t.Errorf("%d connections, want the current one and eight more", len(servers))
		}
	})
}

func TestTheFourthReplacementMovesTheOldestResumableWatches(t *testing.T) {
	play(t, func(t *testing.T, s *scene) {
		s.evidence = func() silence.Evidence { return silence.Evidence{} } // pings may take 40 s
		log, p := s.watch()
		log.body().SetResumable(true)
		open := func(id uint32, resumable bool) *call {
			c := s.send(Request{Target: "/", Host: "a", Movable: true})
			p.header(id, false, ":status", "200")
			c.body().SetResumable(resumable)
			return c
		}
		oldest, others := open(3, true), []*call{log, open(5, false)}
		for n := range 4 {
			if oldest.body().Ready() || !s.giveUpAfter(replaceInterval) {
				t.Fatalf("after %d replacements, the watch has ended or no other one begins", n)
			}
			p = s.accept()
			others = append(others, open(1, true))
		}
		fails(t, oldest, ErrMoved)
		for n, c := range others {
			if c.body().Ready() {
				t.Errorf("stream %d has ended too", n)
			}
		}
	})
}
