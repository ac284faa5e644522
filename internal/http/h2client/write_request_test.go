package h2client

import (
	"testing"
	"time"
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
