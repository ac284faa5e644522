package h2client

import (
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/internal/net/silence"
)

func TestALatePingEndsAWriteOnlyAfter45Seconds(t *testing.T) {
	play(t, func(t *testing.T, s *scene) {
		watch, _ := s.watch()
		write, last := s.send(Request{Method: "DELETE", Target: "/", Host: "a", Write: true}), time.Now()
		for i, c := range []*call{watch, write} {
			fails(t, c, errPingTimeout)
			if took, want := time.Since(last), []time.Duration{10 * time.Second, 45 * time.Second}[i]; took != want || s.Ready(0) {
				t.Errorf("request %d ended after %v, want %v and no room for another", i, took, want)
			}
		}
	})
}

func TestAnswersWaitsForAPing(t *testing.T) {
	play(t, func(t *testing.T, s *scene) {
		if s.Answers(t.Context(), 0, time.Time{}, time.Second) {
			t.Error("it answers without a connection")
		}
		_, p := s.watch()
		asked := time.Now()
		if s.Answers(t.Context(), 0, asked, time.Second) {
			t.Error("it answers without a frame")
		}
		p.got("PING ack=false")
		time.AfterFunc(time.Second, func() { _ = p.WritePing(true, [8]byte{}) })
		if !s.Answers(t.Context(), 0, asked, time.Minute) || time.Since(asked) != 2*time.Second {
			t.Errorf("want the answer after 2s, and it is %v", time.Since(asked))
		}
	})
}

func TestARestingConnectionGetsFewPingsAndIsTrustedBriefly(t *testing.T) {
	play(t, func(t *testing.T, s *scene) {
		s.evidence = func() silence.Evidence { return silence.Evidence{Resting: true} }
		c, p := s.watch()
		c.body().Close()
		p.got("CANCEL 1")
		<-time.After(silence.RestingPingAfter - time.Second)
		p.got()
		<-time.After(time.Second)
		p.got("PING ack=false")
		_ = p.WritePing(true, [8]byte{})
		<-time.After(20 * time.Second)
		answers := func(within time.Duration) bool { return s.Answers(t.Context(), 0, time.Now().Add(-within), 0) }
		if !answers(silence.PingOverdue) || answers(time.Second) {
			t.Error("want a read to use the connection at once, and a write to wait for the ping")
		}
		p.got("PING ack=false")
		read := s.get()
		if <-time.After(trustFor); answers(silence.PingOverdue) {
			t.Error("the connection is still trusted when its ping is overdue")
		}
		s.accept().serves(1, read)
	})
}
