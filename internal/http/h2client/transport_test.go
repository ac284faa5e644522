package h2client

import (
	"context"
	"errors"
	"io"
	"math"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/net/http2"

	"github.com/kuberelay/kuberelay/internal/net/silence"
	"github.com/kuberelay/kuberelay/internal/run/guard"
	"github.com/kuberelay/kuberelay/internal/testing/plant"
)

func fails(t *testing.T, c *call, want error) {
	t.Helper()
	if _, err := c.all(); !errors.Is(err, want) {
		t.Errorf("error %v, want %v", err, want)
	}
}

func atMost(streams uint32) http2.Setting {
	return http2.Setting{ID: http2.SettingMaxConcurrentStreams, Val: streams}
}

func TestRequestsShareAsFewConnectionsAsTheServerAllows(t *testing.T) {
	play(t, func(t *testing.T, s *scene) {
		leaving := s.get()
		for range 4 {
			s.get()
		}
		leaving.cancel(nil)
		fails(t, leaving, context.Canceled)
		first, second := s.accept(atMost(3)), s.accept(atMost(3))
		first.got("HEADERS 1", "HEADERS 3", "HEADERS 5")
		second.got("HEADERS 1")
		first.header(3, true, ":status", "200")
		first.got()
		first.serves(7, s.get())
		select {
		case <-s.dials:
			t.Error("a third connection")
		default:
		}
	})
}

func TestAfterGoAwayOnlyAcceptedStreamsStay(t *testing.T) {
	play(t, func(_ *testing.T, s *scene) {
		accepted, old, late := s.get(), s.accept(), s.get()
		_ = old.WriteGoAway(1, http2.ErrCodeNo, nil)
		s.accept().serves(1, late)
		old.serves(1, accepted)
		old.got("HEADERS 1", "HEADERS 3", "end")
	})
}

func TestARefusedRequestIsSentAgain(t *testing.T) {
	play(t, func(_ *testing.T, s *scene) {
		c, p := s.get(), s.accept()
		_ = p.WriteRSTStream(1, http2.ErrCodeRefusedStream)
		p.got("HEADERS 1", "HEADERS 3")
		p.serves(3, c)
	})
}

func TestAServerThatTakesNoStreamIsNotDialedForEver(t *testing.T) {
	play(t, func(t *testing.T, s *scene) {
		c := s.get()
		for range maxRefusals {
			s.accept(atMost(0)).got("end")
		}
		fails(t, c, ErrRefused)
	})
}

func TestAConnectionThatHasUsedUpItsNumbersIsReplaced(t *testing.T) {
	play(t, func(_ *testing.T, s *scene) {
		_, p := s.watch()
		s.connections()[0].nextID = math.MaxInt32
		p.serves(math.MaxInt32, s.get())
		c := s.get()
		s.accept().serves(1, c)
	})
}

func TestPingsFindASilentServer(t *testing.T) {
	play(t, func(t *testing.T, s *scene) {
		c, p := s.watch()
		time.Sleep(6 * time.Second)
		p.got("PING ack=false")
		_ = p.WritePing(true, [8]byte{})
		last := time.Now()
		fails(t, c, ErrPingTimeout)
		if took := time.Since(last); took != 10*time.Second {
			t.Errorf("found after %v, want 10s", took)
		}
	})
}

func TestAServerThatAnswersNothingHasAsLongAsWithKubectl(t *testing.T) {
	play(t, func(t *testing.T, s *scene) {
		s.healthData = func() silence.HealthData { return silence.HealthData{} }
		c, _ := s.watch()
		last := time.Now()
		fails(t, c, ErrPingTimeout)
		if took := time.Since(last); took != 45*time.Second {
			t.Errorf("found after %v, want 45s", took)
		}
	})
}

func TestConnectionsWithoutStreamsAreClosed(t *testing.T) {
	play(t, func(t *testing.T, s *scene) {
		c, p := s.watch()
		c.body().Close()
		p.got("CANCEL 1")
		began := time.Now()
		for p.WritePing(false, [8]byte{}) == nil {
			p.got("PING ack=true")
			synctest.Sleep(time.Second)
		}
		if took := time.Since(began); took < idleTimeout || took > idleTimeout+silence.PingAfter {
			t.Errorf("closed after %v", took)
		}

		c, p = s.watch()
		s.CloseIdle()
		c.body().Close()
		p.got("CANCEL 1")
		s.CloseIdle()
		p.got("end")

		c, p = s.watch()
		s.Close()
		p.got()
		c.body().Close()
		p.got("end")

		c, p = s.watch() // after Close
		c.body().Close()
		p.got("end")

		c, p = s.get(), s.silent()
		c.cancel(nil)
		p.got("end")
		if left := s.connections(); len(left) > 0 {
			t.Errorf("%d connections are kept", len(left))
		}
	})
}

func TestFaultsOfAConnectionEndItsStreams(t *testing.T) {
	pings := func(every time.Duration) func(*server) {
		return func(p *server) {
			close(p.deaf)
			for p.WritePing(false, [8]byte{}) == nil {
				time.Sleep(every)
			}
		}
	}
	for name, tc := range map[string]struct {
		fault func(*server)
		want  error
	}{
		"it is closed":             {func(p *server) { p.conn.Close() }, io.ErrUnexpectedEOF},
		"a push":                   {func(p *server) { _ = p.WritePushPromise(http2.PushPromiseParam{StreamID: 1, PromiseID: 2}) }, errProtocol},
		"an invalid setting":       {func(p *server) { _ = p.WriteSettings(http2.Setting{ID: http2.SettingMaxFrameSize}) }, errProtocol},
		"a frame that is too long": {func(p *server) { _ = p.WriteData(1, false, make([]byte, frameSize+1)) }, http2.ErrFrameTooLarge},
		"a flood of pings":         {pings(0), errNotReading},
		"the server does not read": {pings(time.Second), errNotReading},
		"a header without an end": {func(p *server) {
			_ = p.WriteHeaders(http2.HeadersFrameParam{StreamID: 1})
			for p.WriteContinuation(1, false, nil) == nil {
				time.Sleep(time.Second)
			}
		}, ErrPingTimeout},
	} {
		t.Run(name, func(t *testing.T) {
			play(t, func(t *testing.T, s *scene) {
				c, p := s.watch()
				tc.fault(p)
				fails(t, c, tc.want)
				s.watch()
			})
		})
	}
}

func TestAServerHasToBeginWithItsSettings(t *testing.T) {
	play(t, func(t *testing.T, s *scene) {
		c := s.get()
		s.silent().data(1, false, "a")
		fails(t, c, errProtocol)
		c = s.get()
		s.silent()
		fails(t, c, ErrPingTimeout)
		c = s.get()
		(<-s.dials).Close()
		fails(t, c, io.ErrUnexpectedEOF)
	})
}

func TestAfterAPanicNoRequestHangs(t *testing.T) {
	for place, tc := range map[string]struct {
		then func(*scene, *call)
		want error
	}{
		"watch connection":          {func(*scene, *call) {}, guard.ErrPanicked},
		"watch connection's reader": {func(s *scene, _ *call) { s.silent() }, guard.ErrPanicked},
		"watch connection's writer": {func(s *scene, _ *call) { s.silent() }, guard.ErrPanicked},
		"watch connection's pings":  {func(s *scene, _ *call) { s.accept() }, ErrPingTimeout},
		"watch cancellation":        {func(s *scene, c *call) { s.accept(); c.cancel(nil) }, context.Canceled},
	} {
		t.Run(place, func(t *testing.T) {
			play(t, func(t *testing.T, s *scene) {
				planted, c := plant.At(t, place), s.get()
				tc.then(s, c)
				planted.Await()
				fails(t, c, tc.want)
				s.CloseIdle()
				s.watch()
			})
		})
	}
}
