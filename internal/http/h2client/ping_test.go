package h2client

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/kuberelay/kuberelay/internal/net/silence"
)

func TestALatePingEndsAWriteOnlyAfter45Seconds(t *testing.T) {
	play(t, func(t *testing.T, s *scene) {
		watch, _ := s.watch()
		write, last := s.send(Request{Method: "DELETE", Target: "/", Host: "a", Write: true}), time.Now()
		for i, c := range []*call{watch, write} {
			fails(t, c, ErrPingTimeout)
			if took, want := time.Since(last), []time.Duration{10 * time.Second, 45 * time.Second}[i]; took != want || s.Ready() {
				t.Errorf("request %d ended after %v, want %v and no room for another", i, took, want)
			}
		}
	})
}

func (s *scene) liveness() Liveness { return s.State(time.Now()).Liveness }

func TestOnlyAnAcknowledgementSatisfiesRequirePing(t *testing.T) {
	play(t, func(t *testing.T, s *scene) {
		_, p := s.watch()
		s.RequirePing()
		p.data(1, false, "an event that was on its way")
		next := s.get()
		if p.got("PING ack=false"); s.liveness() != Stale {
			t.Errorf("liveness %d before the acknowledgement, want Stale", s.liveness())
		}
		changed := s.State(time.Now()).Changed
		_ = p.WritePing(true, [8]byte{})
		if <-changed; s.liveness() != Live {
			t.Errorf("liveness %d after the acknowledgement, want Live", s.liveness())
		}
		p.got("HEADERS 3")
		p.serves(3, next)
	})
}

func TestAfterIdleModeAReadGoesOutWithAPing(t *testing.T) {
	play(t, func(t *testing.T, s *scene) {
		s.healthData = func() silence.HealthData { return silence.HealthData{Resting: true} }
		c, p := s.watch()
		c.body().Close()
		p.got("CANCEL 1")
		<-time.After(silence.RestingPingAfter - time.Second)
		p.got()
		<-time.After(time.Second)
		p.got("PING ack=false")
		_ = p.WritePing(true, [8]byte{})
		<-time.After(20 * time.Second)
		if s.liveness() != Idle {
			t.Errorf("liveness %d, want Idle", s.liveness())
		}
		p.got() // taking a snapshot sends nothing
		read := s.get()
		p.got("PING ack=false", "HEADERS 3")
		<-time.After(wakeTimeout)
		if p.got("CANCEL 3"); s.liveness() != Stale {
			t.Errorf("liveness %d after the ping's timeout, want Stale", s.liveness())
		}
		s.accept().serves(1, read)
	})
}

func TestALatePingEndsACommittedResponseOnlyAfter45Seconds(t *testing.T) {
	for committed, want := range map[bool]time.Duration{false: 10 * time.Second, true: 45 * time.Second} {
		play(t, func(t *testing.T, s *scene) {
			list, p, last := s.send(Request{Target: "/", Host: "a", Short: true}), s.accept(), time.Now()
			if p.header(1, false, ":status", "200"); committed {
				Commit(list.body())
			}
			if fails(t, list, ErrPingTimeout); time.Since(last) != want {
				t.Errorf("committed %t: it ended after %v, want %v", committed, time.Since(last), want)
			}
		})
	}
}

func TestAConnectionIsStaleOnceItsPingIsOverdue(t *testing.T) {
	play(t, func(t *testing.T, s *scene) {
		s.watch()
		<-time.After(6*time.Second - 1)
		before := s.liveness()
		if <-time.After(1); before != Live || s.liveness() != Stale {
			t.Errorf("liveness %d and then %d, want Live and Stale", before, s.liveness())
		}
	})
}

// The events keep the connection from being pinged.
func TestABlockedWriteEndsTheConnectionAfter45Seconds(t *testing.T) {
	play(t, func(t *testing.T, s *scene) {
		_, p := s.watch()
		close(p.deaf)
		s.get()
		blocked := s.get()
		for second := 0; second <= 45; second++ {
			if synctest.Wait(); s.Ready() != (second < 45) {
				t.Fatalf("after %d s, ready is %t", second, s.Ready())
			}
			p.data(1, false, "event")
			<-time.After(time.Second)
		}
		fails(t, blocked, errNotReading)
	})
}
