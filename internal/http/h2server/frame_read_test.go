package h2server

import (
	"bytes"
	"io"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/net/http2"

	"github.com/kuberelay/kuberelay/internal/testing/h2wire"
)

func TestAConnectionWithoutARequestEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) { accept(t, 100).wantEnd(errSlowHeaders, headTimeout) })
	connected(t, func(_ *testing.T, f *fixture) {
		synctest.Sleep(headTimeout / 2)
		_ = f.WritePing(false, [8]byte{})
		_ = f.WriteRawFrame(http2.FrameHeaders, 0, 1, nil)
		f.wantEnd(errSlowHeaders, headTimeout/2)
	})
}

func TestAHeadThatNeverEnds(t *testing.T) {
	for name, tc := range map[string]struct {
		kind  http2.FrameType
		size  int
		every time.Duration
		want  error
	}{
		"a byte a second":             {http2.FrameContinuation, 1, time.Second, errSlowHeaders},
		"a flood of CONTINUATION":     {http2.FrameContinuation, maxFrame, 0, errLargeHeaders},
		"a flood of empty ones":       {http2.FrameContinuation, 0, 0, errSlowHeaders},
		"a frame that is too large":   {http2.FrameContinuation, maxFrame + 1, 0, errLargeHeaders},
		"another frame in the middle": {http2.FramePing, 8, 0, errBrokenHeaders},
	} {
		t.Run(name, func(t *testing.T) {
			connected(t, func(t *testing.T, f *fixture) {
				f.get("/hold")
				synctest.Sleep(time.Minute)
				began := time.Now()
				for err := f.WriteRawFrame(http2.FrameHeaders, 0, 3, nil); err == nil; err = f.WriteRawFrame(tc.kind, 0, 3, make([]byte, tc.size)) {
					synctest.Sleep(tc.every)
					if n := f.head.Load(); n == 0 && len(f.served) == 0 || n > maxHead+maxFrame || time.Since(began) > headTimeout {
						t.Fatalf("%d bytes are counted after %v", n, time.Since(began))
					}
				}
				f.wantEnd(tc.want, 0)
				if synctest.Wait(); f.head.Load() != 0 || f.running.Load() != 0 {
					t.Errorf("%d bytes and %d handlers are left", f.head.Load(), f.running.Load())
				}
			})
		})
	}
}

func TestAHeadIsBoundedAfterDecoding(t *testing.T) {
	connected(t, func(t *testing.T, f *fixture) {
		f.want(f.Ask("a", strings.Repeat("~", maxHead-1000)), "200", "", h2wire.Ended)
		bomb := slices.Repeat([]string{"cookie", strings.Repeat("x", 3000)}, 1000) // 4 KB on the wire
		if got := f.Answer(f.Ask(bomb...)); got.Status != "431" {
			t.Errorf("%+v", got)
		}
		f.serves()
	})
}

func TestAStrangerHasOneRequestAtATime(t *testing.T) {
	for _, first := range [][]string{{":path", "/refuse"}, {"connection", "refused by net/http"}} {
		connected(t, func(t *testing.T, f *fixture) {
			f.Ask(first...)
			synctest.Wait()
			before := f.requests.Load()
			f.get("/refuse")
			if synctest.Sleep(refusalTime / 2); f.requests.Load() != before {
				t.Error("a second request began while the first answer was unread")
			}
		}, noWindow)
	}
}

func TestAStrangerHasFewRequests(t *testing.T) {
	for _, reset := range []bool{false, true} {
		connected(t, func(t *testing.T, f *fixture) {
			for range 200 {
				if id := f.get("/refuse"); reset {
					_ = f.WriteRSTStream(id, http2.ErrCodeCancel)
				}
			}
			f.wantEnd(nil, 2*replyTime)
			if f.Rest(); f.requests.Load() != maxUnauthenticatedRequests || !slices.Contains(f.GoAways, 2*maxUnauthenticatedRequests-1) {
				t.Errorf("%d requests, GOAWAYs %v", f.requests.Load(), f.GoAways)
			}
		})
	}
}

func TestAStrangerHasFewFramesAndLittleTime(t *testing.T) {
	connected(t, func(_ *testing.T, f *fixture) {
		for range maxUnauthenticatedFrames {
			_ = f.WriteWindowUpdate(0, 1)
		}
		f.wantEnd(errFlood, 0)
	})
	connected(t, func(_ *testing.T, f *fixture) {
		f.Ask("connection", "refused by net/http")
		f.wantEnd(errAuthTimeout, authTimeout)
	})
}

func TestFloodsAreSlowedDown(t *testing.T) {
	for name, send := range map[string]func(*fixture) error{
		"rapid reset":     func(f *fixture) error { return f.WriteRSTStream(f.get("/hold"), http2.ErrCodeCancel) },
		"provoked resets": func(f *fixture) error { return f.WriteWindowUpdate(f.get("/hold"), 0) },
		"pings":           func(f *fixture) error { return f.WritePing(false, [8]byte{}) },
		"settings":        func(f *fixture) error { return f.WriteSettings() },
		"empty data":      func(f *fixture) error { return f.WriteData(1, false, nil) },
	} {
		t.Run(name, func(t *testing.T) {
			connected(t, func(t *testing.T, f *fixture) {
				f.Begin(":path", "/hold")
				began := time.Now()
				for range frameBurst + 500 {
					if synctest.Wait(); send(f) != nil {
						t.Fatal("the connection was closed")
					}
				}
				if f.serves(); time.Since(began).Round(100*time.Millisecond) != time.Second {
					t.Errorf("500 beyond the burst took %v, want a second", time.Since(began))
				}
			})
		})
	}
}

func TestStreamsAreBounded(t *testing.T) {
	connected(t, func(t *testing.T, f *fixture) {
		for range maxStreams {
			f.get("/hold")
		}
		f.want(f.get("/hold"), "", "", "REFUSED_STREAM")
		if synctest.Wait(); f.running.Load() != maxStreams {
			t.Errorf("%d handlers", f.running.Load())
		}
	})
}

func TestUnreadDataIsBounded(t *testing.T) {
	for _, full := range []int{1, connWindow / streamWindow} {
		connected(t, func(t *testing.T, f *fixture) {
			var id uint32
			for range full {
				id = f.Begin(":path", "/hold")
				for range streamWindow / maxFrame {
					_ = f.WriteData(id, false, make([]byte, maxFrame))
				}
			}
			if f.serves(); f.Of(id).End != "" {
				t.Errorf("within the window: %+v", f.Of(id))
			}
			if full > 1 {
				id = f.Begin(":path", "/hold")
			}
			synctest.Wait()
			_ = f.WriteData(id, false, []byte{0})
			f.want(id, "200", "", "FLOW_CONTROL_ERROR")
		})
	}
}

// FuzzInbound checks that the bytes pass unchanged, and no head that is incomplete.
func FuzzInbound(f *testing.F) {
	var seed bytes.Buffer
	client := h2wire.New(&seed)
	_ = client.WriteData(client.Begin(), true, []byte("body"))
	_ = client.WriteRawFrame(http2.FrameHeaders, 0, 3, []byte("one"))
	_ = client.WriteContinuation(3, true, []byte("two"))
	f.Add(seed.Bytes()[prefaceLength:])
	f.Fuzz(func(t *testing.T, frames []byte) {
		sent := append([]byte(http2.ClientPreface), frames[:min(len(frames), 4000)]...) // more could have to wait
		c, wire := taped(t)
		c.identified.fire()
		wire.Write(sent)
		passed, _ := io.ReadAll(c)
		if !bytes.HasPrefix(sent, passed) {
			t.Fatalf("passed %q", passed)
		}
		open := false
		for rest := bytes.NewBuffer(passed[prefaceLength:]); rest.Len() > 0; {
			h, err := http2.ReadFrameHeader(rest)
			if err != nil {
				t.Fatal(err)
			}
			whole := len(rest.Next(int(h.Length))) == int(h.Length)
			open = (open || h.Type == http2.FrameHeaders) && (!whole || !h.Flags.Has(http2.FlagHeadersEndHeaders))
		}
		if open {
			t.Errorf("an incomplete head passed: %q", passed)
		}
	})
}
