package h2client

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"
	"testing/synctest"

	"github.com/kuberelay/kuberelay/internal/net/silence"
	"github.com/kuberelay/kuberelay/internal/run/guard"
)

func TestOnReadyCallsOnceWhenReadWouldNotWait(t *testing.T) {
	cause := errors.New("the test's")
	for name, tc := range map[string]struct {
		event func(*call, *server)
		want  error
	}{
		"data":                 {func(_ *call, p *server) { p.data(1, false, "a"); p.data(1, false, "b") }, nil},
		"the end":              {func(_ *call, p *server) { p.data(1, true, "") }, io.EOF},
		"the connection's end": {func(_ *call, p *server) { p.conn.Close() }, io.ErrUnexpectedEOF},
		"the context's end":    {func(c *call, _ *server) { c.cancel(cause) }, cause},
		"Close":                {func(c *call, _ *server) { c.body().Close() }, http.ErrBodyReadAfterClose},
	} {
		t.Run(name, func(t *testing.T) {
			play(t, func(t *testing.T, s *scene) {
				c, p := s.watch()
				b, calls := c.body(), make(chan bool, 9)
				f := func() { calls <- b.Ready() } // takes the lock
				b.OnReady(f)
				p.data(1, false, "")
				if synctest.Wait(); len(calls) != 0 || b.Ready() {
					t.Fatal("ready without a reason")
				}
				tc.event(c, p)
				if synctest.Wait(); len(calls) != 1 || !<-calls {
					t.Fatal("want one call, when the body is ready")
				}
				if b.OnReady(f); len(calls) != 1 {
					t.Error("no call for a body that is ready already")
				}
				if _, err := b.Read(make([]byte, 9)); !errors.Is(err, tc.want) {
					t.Errorf("error %v, want %v", err, tc.want)
				}
				if b.unread != (queue{}) {
					t.Error("a buffer is kept")
				}
			})
		})
	}
}

func TestAllStreamsAreWokenThoughOnePanics(t *testing.T) {
	defer guard.Listen(func(guard.Panic) {})()
	play(t, func(_ *testing.T, s *scene) {
		first, p := s.watch()
		second := s.get()
		p.header(3, false, ":status", "200")
		var woken sync.WaitGroup
		woken.Add(2)
		for _, c := range []*call{first, second} {
			c.body().OnReady(func() { woken.Done(); panic("a bug") })
		}
		p.conn.Close()
		woken.Wait()
	})
}

func TestAStreamThatNobodyReadsStopsOnlyItself(t *testing.T) {
	play(t, func(t *testing.T, s *scene) {
		c, p := s.watch()
		s.connections()[0].taken = connWindow/2 - streamWindow
		p.data(1, false, strings.Repeat("a", streamWindow))
		p.got(fmt.Sprint("WINDOW 0 ", connWindow/2))
		p.serves(3, s.get())
		p.data(1, false, strings.Repeat("a", 1<<20-streamWindow))
		synctest.Wait()
		if _, err := io.ReadFull(c.body(), make([]byte, 1_000_000)); err != nil {
			t.Fatal(err)
		}
		p.got("HEADERS 3", "WINDOW 1 1000000")
	})
}

func TestLongBodiesFromNetHTTP(t *testing.T) {
	s := httptest.NewTestServer(t, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_, _ = io.WriteString(w, strings.Repeat(r.URL.Path, largeWindow))
	}))
	s.Config.Protocols, s.Config.HTTP2 = new(http.Protocols), &http.HTTP2Config{MaxConcurrentStreams: 4}
	s.Config.Protocols.SetUnencryptedHTTP2(true)
	s.Start()
	transport := New(func(ctx context.Context) (net.Conn, error) {
		return new(net.Dialer).DialContext(ctx, "tcp", s.Listener.Addr().String())
	}, silence.FailFast)
	defer transport.Close()
	var all sync.WaitGroup
	for i := range 12 {
		all.Go(func() {
			path := fmt.Sprint("/", i)
			resp, err := transport.Do(t.Context(), &Request{Target: path, Host: "a"})
			if err != nil {
				t.Error(err)
				return
			}
			defer resp.Body.Close()
			if text, err := io.ReadAll(resp.Body); err != nil || string(text) != strings.Repeat(path, largeWindow) {
				t.Errorf("%s: %d bytes, %v", path, len(text), err)
			}
		})
	}
	all.Wait()
}
