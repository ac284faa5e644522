package h2client

import (
	"os"
	"testing"
	"time"

	"golang.org/x/net/http2"
)

func (s *scene) put(size int) *call {
	return s.send(Request{
		Method: "PUT", Target: "/", Host: "a", Payload: make([]byte, size), Write: true, HeaderTimeout: 3 * time.Second,
	})
}

func initialWindow(size uint32) http2.Setting {
	return http2.Setting{ID: http2.SettingInitialWindowSize, Val: size}
}

func TestABodyStaysWithinItsStreamsWindow(t *testing.T) {
	play(t, func(_ *testing.T, s *scene) {
		large, p := s.put(1000), s.accept(initialWindow(100))
		p.got("HEADERS 1", "DATA 1 100 false")
		small := s.put(10) // it does not wait for the blocked one
		p.got("HEADERS 3", "DATA 3 10 true")
		p.serves(3, small)
		_ = p.WriteSettings(initialWindow(50))
		_ = p.WriteWindowUpdate(1, 70)
		p.got("DATA 1 20 false")
		_ = p.WriteSettings(initialWindow(5000))
		p.got("DATA 1 880 true")
		p.serves(1, large)
	})
}

func TestBodiesTakeTurnsWithinTheConnectionsWindow(t *testing.T) {
	play(t, func(_ *testing.T, s *scene) {
		_, p := s.put(1<<20), s.accept(initialWindow(1<<20))
		p.got("HEADERS 1", "DATA 1 16384 false", "DATA 1 16384 false", "DATA 1 16384 false", "DATA 1 16383 false")
		s.put(1 << 20)
		p.got("HEADERS 3")
		_ = p.WriteWindowUpdate(0, 2*frameSize+1)
		p.got("DATA 1 16384 false", "DATA 3 16384 false", "DATA 1 1 false")
	})
}

func TestAnEarlyResponseEndsTheUpload(t *testing.T) {
	play(t, func(_ *testing.T, s *scene) {
		c, p := s.put(1000), s.accept(initialWindow(100))
		p.serves(1, c)
		_ = p.WriteWindowUpdate(1, 900)
		p.got("HEADERS 1", "DATA 1 100 false", "CANCEL 1")
	})
}

func TestTheHeaderTimeoutCountsFromTheLastProgress(t *testing.T) {
	play(t, func(t *testing.T, s *scene) {
		c, p := s.put(1000), s.accept(initialWindow(100))
		began := time.Now()
		<-time.After(2 * time.Second)
		_ = p.WriteWindowUpdate(1, 100)
		if fails(t, c, os.ErrDeadlineExceeded); time.Since(began) != 5*time.Second {
			t.Errorf("it timed out after %v, want 5s", time.Since(began))
		}
	})
}
