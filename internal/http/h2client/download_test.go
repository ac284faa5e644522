package h2client

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"
)

func TestDownloadDetection(t *testing.T) {
	for _, short := range []bool{true, false} {
		play(t, func(t *testing.T, s *scene) {
			s.send(Request{Target: "/", Host: "a", Short: short})
			p := s.accept()
			check := func(after string, want bool) {
				t.Helper()
				synctest.Wait()
				if got := s.SharedState(time.Now()).Downloading > 0; got != want || s.State(time.Now()).Downloading > 0 {
					t.Errorf("short %t, after %s: downloading is %t", short, after, got)
				}
			}
			p.header(1, false, ":status", "200")
			p.data(1, false, strings.Repeat("x", 256<<10))
			check("256 KiB", false)
			p.data(1, false, "x")
			<-time.After(999 * time.Millisecond)
			check("one more byte", true)
			<-time.After(time.Millisecond)
			check("a second without data", false)
			p.data(1, false, "x")
			check("a byte after that pause", short)
			p.data(1, true, "")
			check("the end", false)
		})
	}
}

func TestOnlyAFastStreamStaysADownload(t *testing.T) {
	for perSecond, want := range map[int]bool{10 << 10: false, 64 << 10: true} {
		play(t, func(t *testing.T, s *scene) {
			_, p := s.watch()
			for n := range 120 {
				p.data(1, false, strings.Repeat("x", perSecond/2))
				<-time.After(time.Second / 2)
				if got := s.SharedState(time.Now()).Downloading > 0; n > 10 && got != want {
					t.Fatalf("after %d s of %d bytes a second, downloading is %t", n/2, perSecond, got)
				}
			}
		})
	}
}

func TestShortRequestsStayOnTheConnectionToWhichTheyHaveMoved(t *testing.T) {
	play(t, func(t *testing.T, s *scene) {
		_, first := s.watch()
		first.data(1, false, strings.Repeat("x", largeResponse+1))
		s.Dial()
		second := s.accept()
		for _, frames := range [][]string{{"HEADERS 1", "CANCEL 1"}, {"HEADERS 3", "CANCEL 3"}} {
			b, err := s.SharedState(time.Now()).Conn.Send(t.Context(), &Request{Target: "/", Host: "a", Short: true})
			if err != nil {
				t.Fatal(err)
			}
			b.Close()
			second.got(frames...)
			<-time.After(2 * time.Second) // the download is over
		}
	})
}
