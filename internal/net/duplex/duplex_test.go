package duplex

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"io"
	"net"
	"os"
	"sync/atomic"
	"syscall"
	"testing"
	"time"
)

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func pair(t *testing.T) (outer, inner *net.TCPConn) {
	t.Helper()
	l, err := net.ListenTCP("tcp", &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)})
	check(t, err)
	defer l.Close()
	outer, err = net.DialTCP("tcp", nil, net.TCPAddrFromAddrPort(l.Addr().(*net.TCPAddr).AddrPort()))
	check(t, err)
	t.Cleanup(func() { outer.Close() })
	check(t, outer.SetDeadline(time.Now().Add(time.Minute)))
	inner, err = l.AcceptTCP()
	check(t, err)
	return outer, inner
}

type wrapped struct{ *net.TCPConn }

// joined returns the outer ends of two joined connections, and the count of the client's bytes.
func joined(ctx context.Context, t *testing.T, bare bool) (client, server *net.TCPConn, sent *atomic.Int64, done chan struct{}) {
	t.Helper()
	client, a := pair(t)
	server, b := pair(t)
	sent, done = new(atomic.Int64), make(chan struct{})
	from := Side{Conn: a, Passed: func(n int) { sent.Add(int64(n)) }}
	if !bare {
		from.Conn = wrapped{a}
	}
	go func() {
		defer close(done)
		Join(ctx, from, Side{Conn: b, Passed: func(int) {}})
	}()
	return client, server, sent, done
}

func TestBytesArriveWholeAndAnAnswerFollowsAHalfClose(t *testing.T) {
	for _, bare := range []bool{true, false} {
		client, server, sent, done := joined(t.Context(), t, bare)
		want := make([]byte, 16<<20)
		_, _ = rand.Read(want)
		go func() {
			_, _ = client.Write(want)
			_ = client.CloseWrite()
		}()
		got, err := io.ReadAll(server)
		check(t, err)
		_, err = server.Write([]byte("answer"))
		check(t, errors.Join(err, server.Close()))
		answer, err := io.ReadAll(client)
		check(t, err)
		<-done
		if !bytes.Equal(got, want) || string(answer) != "answer" || sent.Load() != int64(len(want)) {
			t.Errorf("bare %v: %d bytes arrived, %d were counted, the answer is %q", bare, len(got), sent.Load(), answer)
		}
	}
}

func TestBytesAreReportedBeforeTheOtherSideCanAnswerThem(t *testing.T) {
	for _, bare := range []bool{true, false} {
		client, a := pair(t)
		server, b := pair(t)
		var arrived atomic.Bool
		answered, done := make(chan struct{}), make(chan struct{})
		from := Side{Conn: a, Passed: func(int) { <-answered }, Arrived: func() { arrived.Store(true) }}
		if !bare {
			from.Conn = wrapped{a}
		}
		ctx, cancel := context.WithCancel(t.Context())
		go func() {
			defer close(done)
			Join(ctx, from, Side{Conn: b, Passed: func(int) {}})
		}()
		_, sendErr := client.Write([]byte("?"))
		if _, err := server.Read(make([]byte, 1)); sendErr != nil || err != nil || !arrived.Load() {
			t.Errorf("bare %v: sent: %v, received: %v, reported: %t", bare, sendErr, err, arrived.Load())
		}
		close(answered)
		cancel()
		<-done
	}
}

func TestBytesOfACutConnectionReachNoOther(t *testing.T) {
	ctx, cut := context.WithCancel(t.Context())
	client, _, _, done := joined(ctx, t, true)
	for full := false; !full; { // the server reads nothing
		check(t, client.SetWriteDeadline(time.Now().Add(200*time.Millisecond)))
		_, err := client.Write(bytes.Repeat([]byte("x"), 1<<20))
		if full = errors.Is(err, os.ErrDeadlineExceeded); !full {
			check(t, err)
		}
	}
	cut()
	<-done
	next, server, _, _ := joined(t.Context(), t, true)
	want := make([]byte, 8<<20)
	go func() {
		_, _ = next.Write(want)
		_ = next.CloseWrite()
	}()
	if got, err := io.ReadAll(server); err != nil || !bytes.Equal(got, want) {
		t.Errorf("%d bytes, %d of them the other connection's: %v", len(got), bytes.Count(got, []byte("x")), err)
	}
}

func TestAResetEndsBothDirections(t *testing.T) {
	for _, bare := range []bool{true, false} {
		client, server, _, done := joined(t.Context(), t, bare)
		check(t, errors.Join(server.SetLinger(0), server.Close()))
		<-done
		if _, err := client.Read(make([]byte, 1)); !errors.Is(err, syscall.ECONNRESET) {
			t.Errorf("bare %v: the client reads %v, want a reset", bare, err)
		}
	}
}
