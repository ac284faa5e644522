package h2server

import (
	"errors"
	"io"
	"net"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/net/http2"

	"github.com/kuberelay/kuberelay/internal/testing/h2wire"
)

// recorder is a connection that keeps each write, and answers it with err.
type recorder struct {
	net.Conn
	writes []string
	err    error
}

func (r *recorder) Write(p []byte) (int, error) {
	r.writes = append(r.writes, string(p))
	return len(p), r.err
}

func recorded(t *testing.T) (*conn, *recorder) {
	t.Helper()
	wire := &recorder{}
	c := newConn(t.Context(), &Options{HeadTimeout: time.Hour}, pipe{Conn: wire}, &fixture{})
	t.Cleanup(c.end)
	return c, wire
}

func TestSmallWritesLeaveTogetherAndInOrder(t *testing.T) {
	half, large := strings.Repeat("h", maxQueued/2), strings.Repeat("l", maxQueued+1)
	for name, tc := range map[string]struct{ writes, want []string }{
		"a head and its body":  {[]string{"head", "body"}, []string{"headbody"}},
		"a large one between":  {[]string{"a", "b", large, "c", "d"}, []string{"ab", large, "cd"}},
		"more than would fit":  {[]string{half, half, "a", "b"}, []string{half + half, "a", "b"}},
		"a large one is alone": {[]string{large}, []string{large}},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c, wire := recorded(t)
				for _, text := range tc.writes {
					io.WriteString(c, text)
				}
				go c.writeQueued()
				if synctest.Wait(); !slices.Equal(wire.writes, tc.want) {
					t.Errorf("writes %.8q, want %.8q", wire.writes, tc.want)
				}
			})
		})
	}
}

func TestAFailedWriteOfTheQueueEndsTheConnection(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		near, far := net.Pipe()
		defer near.Close()
		f := &fixture{t: t, served: make(chan error, 1)}
		s := New(Options{Handler: f, MaxHeaderBytes: maxHead, HeadTimeout: headTimeout, IdleTimeout: idleTimeout})
		go func() {
			defer far.Close()
			f.served <- s.Serve(t.Context(), pipe{Conn: &recorder{Conn: far, err: io.ErrClosedPipe}}, f)
		}()
		h2wire.New(near)
		f.wantEnd(nil, 0)
	})
	c, wire := recorded(t)
	wire.err = io.ErrClosedPipe
	io.WriteString(c, "queued")
	if _, err := c.Write(make([]byte, maxQueued)); !errors.Is(err, wire.err) || len(wire.writes) != 1 {
		t.Errorf("error %v after %d writes, want that of the first", err, len(wire.writes))
	}
}

func TestAHeadWaitsNeitherForItsBodyNorForTheClock(t *testing.T) {
	connected(t, func(t *testing.T, f *fixture) {
		began := time.Now()
		for _, path := range []string{"/hold", "/describe"} { // one flushes, and one has no window for its body
			id := f.get(path)
			if f.Until(func() bool { return f.Of(id).Status != "" }); f.Of(id).Status != "200" || time.Since(began) > 0 {
				t.Errorf("%s: %+v after %v", path, f.Of(id), time.Since(began))
			}
		}
	}, noWindow)
}

func TestASlowClientGetsTheLastAnswerOfAClosingConnection(t *testing.T) {
	for name, end := range map[string]func(*fixture){
		"drain":               func(f *fixture) { f.server.Drain() },
		"the client's GOAWAY": func(f *fixture) { f.WriteGoAway(0, http2.ErrCodeNo, nil) },
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				f := accept(t, 0)
				f.Client = h2wire.New(f.wire)
				held := f.get("/hold")
				f.Until(func() bool { return f.Of(held).Status != "" })
				f.serves()
				end(f)
				synctest.Sleep(2 * replyTime)
				close(f.release)
				synctest.Sleep(time.Minute)
				f.want(held, "200", "", h2wire.Ended)
			})
		})
	}
}

func TestAViolationWaitsBrieflyForAWriteUnderWay(t *testing.T) {
	for _, reads := range []bool{true, false} {
		synctest.Test(t, func(t *testing.T) {
			f := accept(t, 0)
			f.Client = h2wire.New(f.wire)
			f.serves()
			for range 2 { // the second acknowledgement finds no room
				f.WritePing(false, [8]byte{})
				synctest.Wait()
			}
			f.WriteRawFrame(http2.FrameHeaders, 0, 3, nil)
			f.WriteSettingsAck()
			if synctest.Wait(); len(f.served) > 0 {
				t.Error("the connection ended during the write")
			}
			if !reads {
				f.wantEnd(errBrokenHeaders, lastWriteTime)
				return
			}
			<-f.wire.writes
			f.wantEnd(errBrokenHeaders, 0)
		})
	}
}
