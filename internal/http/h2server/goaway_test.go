package h2server

import (
	"bytes"
	"net"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/net/http2"

	"github.com/kuberelay/kuberelay/internal/testing/h2wire"
)

func TestARequestThatCrossesTheGoAwayIsAnswered(t *testing.T) {
	for name, end := range map[string]func(*fixture){
		"drain":             func(f *fixture) { f.server.Drain() },
		"Connection: close": func(f *fixture) { f.get("/close") },
	} {
		t.Run(name, func(t *testing.T) {
			connected(t, func(t *testing.T, f *fixture) {
				held := f.get("/hold")
				f.serves()
				end(f)
				synctest.Sleep(replyTime / 2)
				crossing := f.Begin(":method", "POST")
				_ = f.WritePing(true, [8]byte{})
				synctest.Sleep(lateRequestWait)
				late := f.get("/")
				synctest.Sleep(time.Hour)
				_ = f.WriteData(crossing, true, []byte("body"))
				f.want(crossing, "200", "body", h2wire.Ended)
				close(f.release)
				f.want(held, "200", "", h2wire.Ended)
				began := time.Now()
				f.want(late, "", "", "")
				if !slices.Equal(f.GoAways, []uint32{anyStream, crossing}) || time.Since(began) > 0 {
					t.Errorf("GOAWAYs %v, and the end after %v", f.GoAways, time.Since(began))
				}
				for range 10 { // as a client does that is behind with its reading
					if synctest.Sleep(replyTime * 2 / 5); f.WritePing(false, [8]byte{}) != nil {
						t.Fatal("closed while the client was sending")
					}
				}
				f.wantEnd(nil, replyTime)
			})
		})
	}
}

func TestASingleRequestGetsItsAnswerBeforeTheGoAway(t *testing.T) {
	connected(t, func(t *testing.T, f *fixture) {
		held := f.get("/hold")
		f.server.Drain()
		synctest.Sleep(time.Minute)
		close(f.release)
		if f.want(held, "200", "", h2wire.Ended); len(f.GoAways) > 0 {
			t.Errorf("GOAWAYs %v", f.GoAways)
		}
		f.wantEnd(nil, 4*replyTime)
	})
}

func TestADrainWaitsForTheFirstRequestButNotLong(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		late, silent := accept(t, 100), accept(t, 100)
		late.server.Drain()
		silent.server.Drain()
		synctest.Sleep(replyTime / 2)
		late.Client = h2wire.New(late.wire)
		late.serves()
		silent.wantEnd(nil, 2*replyTime)
	})
}

func TestNeitherPingsNorAnUnreadAnswerKeepAConnection(t *testing.T) {
	connected(t, func(t *testing.T, f *fixture) {
		f.get("/describe")
		for range 5 {
			if f.WritePing(false, [8]byte{}) != nil {
				t.Fatal("closed early")
			}
			synctest.Sleep(idleTimeout / 5)
		}
		f.wantEnd(nil, headTimeout+replyTime)
	}, noWindow)
}

// tape is a connection that reads and writes memory.
type tape struct {
	net.Conn
	bytes bytes.Buffer
}

func (t *tape) Read(p []byte) (int, error)  { return t.bytes.Read(p) }
func (t *tape) Write(p []byte) (int, error) { return t.bytes.Write(p) }

func taped(t *testing.T) (*conn, *bytes.Buffer) {
	t.Helper()
	wire := &tape{}
	c := newConn(t.Context(), &Options{MaxHeaderBytes: 100, HeadTimeout: time.Hour}, pipe{Conn: wire}, &fixture{})
	t.Cleanup(c.end)
	return c, &wire.bytes
}

func TestTheAnnouncementInterruptsNoFrameAndNoHead(t *testing.T) {
	var head bytes.Buffer
	framer := http2.NewFramer(&head, nil)
	_ = framer.WriteRawFrame(http2.FrameHeaders, 0, 1, []byte("one"))
	_ = framer.WriteContinuation(1, true, []byte("two"))
	for size := range head.Len() {
		c, wire := taped(t)
		c.out.goAwayDue.Store(true)
		for piece := range slices.Chunk(head.Bytes(), size+1) {
			_ = c.flush(nil)
			_, _ = c.Write(piece)
			_ = c.flush(nil)
		}
		if wire.String() != head.String()+gracefulGoAway {
			t.Errorf("in pieces of %d: %q", size+1, wire)
		}
	}
}

func TestAnUnusedConnectionGetsAGoAwayBeforeItIsClosed(t *testing.T) {
	connected(t, func(t *testing.T, f *fixture) {
		synctest.Sleep(headTimeout - time.Second)
		if f.serves(); !slices.Equal(f.GoAways, []uint32{anyStream}) {
			t.Errorf("GOAWAYs %v, want one that refuses no stream", f.GoAways)
		}
	})
}
