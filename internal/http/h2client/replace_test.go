package h2client

import (
	"context"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/net/http2"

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
		s.healthData = func() silence.HealthData { return silence.HealthData{} }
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
		s.healthData = func() silence.HealthData { return silence.HealthData{} } // pings may take 40 s
		log, p := s.watch()
		log.body().SetResumable(true)
		oldest, others := s.openWatch(p, 3, true), []*call{log, s.openWatch(p, 5, false)}
		for n := range 4 {
			if oldest.body().Ready() || !s.giveUpAfter(replaceInterval) {
				t.Fatalf("after %d replacements, the watch has ended or no other one begins", n)
			}
			others = append(others, s.openWatch(s.accept(), 1, true))
		}
		fails(t, oldest, ErrMoved)
		for n, c := range others {
			if c.body().Ready() {
				t.Errorf("stream %d has ended too", n)
			}
		}
	})
}

// openWatch opens a watch that the server p gets as the given stream.
func (s *scene) openWatch(p *server, id uint32, resumable bool) *call {
	c := s.send(Request{Target: "/", Host: "a", Movable: true})
	p.header(id, false, ":status", "200")
	c.body().SetResumable(resumable)
	return c
}

// failBesideDownload lets a write fail slowly on a second connection, while p sends a download as stream 3. It
// reports whether a replacement is being opened.
func (s *scene) failBesideDownload(p *server) bool {
	download := s.send(Request{Target: "/", Host: "a", Short: true})
	p.header(3, false, ":status", "200")
	p.data(3, false, strings.Repeat("x", largeResponse+1))
	s.Dial()
	second := s.accept()
	write, err := s.SharedState(time.Now()).Conn.Send(s.t.Context(), &Request{Target: "/", Host: "a", Short: true, Write: true})
	if err != nil {
		s.t.Fatal(err)
	}
	second.got("HEADERS 1")
	<-time.After(replaceInterval)
	download.body().Close()
	write.Close()
	return !s.State(time.Now()).DialBegan.IsZero()
}

func TestTheLimitsCountEveryConnectionThatTheClientHasDrained(t *testing.T) {
	const rounds = 12
	drain := func(s *scene, _ *server) bool {
		s.State(time.Now()).Conn.Drain()
		s.Dial()
		return true
	}
	goAway := func(s *scene, p *server) bool {
		_ = p.WriteGoAway(1, http2.ErrCodeNo, nil)
		synctest.Wait()
		s.Dial()
		s.accept()
		s.giveUpAfter(replaceInterval)
		return !s.State(time.Now()).DialBegan.IsZero()
	}
	for _, c := range []struct {
		name      string
		leave     func(*scene, *server) (dialing bool)
		resumable bool
		wantDials int // how often a new connection takes over
		wantOpen  int // how many connections have a watch in the end
	}{
		{"watches move after failures beside a download", (*scene).failBesideDownload, true, rounds, 3},
		{"other streams end the replacements beside a download", (*scene).failBesideDownload, false, 8, 9},
		{"watches move after the caller has drained their connections", drain, true, rounds, 3},
		{"watches stay after GOAWAY", goAway, true, rounds, rounds},
		{"other streams prevent no replacement after GOAWAY", goAway, false, rounds, rounds},
	} {
		t.Run(c.name, func(t *testing.T) {
			play(t, func(t *testing.T, s *scene) {
				s.healthData = func() silence.HealthData { return silence.HealthData{} } // pings may take 40 s
				s.Dial()
				var left []*server
				var watches []*call
				for p := s.accept(); len(left) < rounds; p = s.accept() {
					watches = append(watches, s.openWatch(p, 1, c.resumable))
					if !c.leave(s, p) {
						break
					}
					left = append(left, p)
					for _, old := range left {
						_ = old.WritePing(true, [8]byte{})
					}
				}
				open := len(slices.DeleteFunc(watches, func(w *call) bool { return w.body().Ready() }))
				if len(left) != c.wantDials || open != c.wantOpen {
					t.Errorf("%d new connections, and %d with a watch; want %d and %d", len(left), open, c.wantDials, c.wantOpen)
				}
			})
		})
	}
}

func TestWatchesMoveOnlyFromConnectionsThatAreAtMostHalfFull(t *testing.T) {
	play(t, func(t *testing.T, s *scene) {
		s.healthData = func() silence.HealthData { return silence.HealthData{} }
		replace := func() {
			t.Helper()
			failing := s.get()
			s.accept()
			<-time.After(replaceInterval)
			failing.cancel(context.Canceled)
			if synctest.Wait(); s.State(time.Now()).DialBegan.IsZero() {
				t.Fatal("the connection is not replaced")
			}
			s.accept()
			s.CloseIdle()
		}
		var first, second []*call
		for range 10 {
			s.Dial()
			p := s.accept(http2.Setting{ID: http2.SettingMaxConcurrentStreams, Val: 2})
			first, second = append(first, s.openWatch(p, 1, true)), append(second, s.openWatch(p, 3, true))
		}
		replace()
		for n, c := range first {
			if c.body().Ready() {
				t.Errorf("a watch has left the full connection %d", n)
			}
			c.body().Close()
		}
		replace() // ten connections linger now, but their watches can move
		for n, c := range second {
			if moved := c.body().Ready(); moved != (n < 7) {
				t.Errorf("the last watch of connection %d: moved is %t", n, moved)
			}
		}
	})
}
