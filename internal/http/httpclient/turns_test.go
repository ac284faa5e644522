package httpclient_test

import (
	"context"
	"errors"
	"io"
	"net"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/kuberelay/kuberelay/internal/http/httpclient"
)

// TestRequestsThatWaitForADial sends 50 requests at once, while a dial takes a second.
func TestRequestsThatWaitForADial(t *testing.T) {
	refused := errors.New("refused")
	for name, test := range map[string]struct {
		dial      error
		waitLimit time.Duration
		want      error
		mostDials int64
	}{
		"take the connections that have become idle": {waitLimit: time.Hour, mostDials: 25},
		"fail with the dial that they waited for":    {dial: refused, waitLimit: time.Hour, want: refused, mostDials: 2},
		"end with their contexts":                    {waitLimit: time.Millisecond, want: context.DeadlineExceeded, mostDials: 50},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				var dials atomic.Int64
				tr := httpclient.New(httpclient.Options{Address: "api:80", MaxDials: 2, Dial: func(ctx context.Context, _, _ string) (net.Conn, error) {
					dials.Add(1)
					select {
					case <-time.After(time.Second):
					case <-ctx.Done():
						return nil, ctx.Err()
					}
					if test.dial != nil {
						return nil, test.dial
					}
					near, far := net.Pipe()
					go answerEach(far)
					return near, nil
				}})
				defer tr.Close()
				ctx, cancel := context.WithTimeout(t.Context(), test.waitLimit)
				defer cancel()
				var all sync.WaitGroup
				for range 50 {
					all.Go(func() {
						resp, err := tr.Do(ctx, get("/"))
						if err == nil {
							resp.Body.Close()
						}
						if !errors.Is(err, test.want) {
							t.Errorf("got %v, want %v", err, test.want)
						}
					})
				}
				all.Wait()
				if dials.Load() > test.mostDials {
					t.Errorf("%d dials, want at most %d", dials.Load(), test.mostDials)
				}
			})
		})
	}
}

// answerEach answers requests that come in one piece.
func answerEach(c net.Conn) {
	for request := make([]byte, 4096); ; {
		if _, err := c.Read(request); err != nil {
			return
		}
		if _, err := io.WriteString(c, "HTTP/1.1 204 No Content\r\n\r\n"); err != nil {
			return
		}
	}
}

// A call that begins without a connection may still take one that has gone silent.
func TestACallKnowsThatItHasTakenAnIdleConnection(t *testing.T) {
	tr := httpclient.New(httpclient.Options{Address: "api:80", Dial: func(context.Context, string, string) (net.Conn, error) {
		near, far := net.Pipe()
		go answerEach(far)
		return near, nil
	}})
	defer tr.Close()
	for _, want := range []bool{false, true} {
		call := tr.Begin(t.Context(), get("/"))
		resp, err := call.Result()
		if err != nil {
			t.Fatal(err)
		}
		resp.Body.Close()
		if call.Reused() != want {
			t.Errorf("Reused is %t, want %t", !want, want)
		}
	}
}
