package forward_test

import (
	"context"
	"io"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
	"github.com/kuberelay/kuberelay/internal/testing/testnet"
)

// TestWatchFlushesAtOnce reads headers before the first event and each event
// before the next is sent: nothing may lie in a buffer.
func TestWatchFlushesAtOnce(t *testing.T) {
	t.Parallel()
	for name, headers := range map[string][]string{
		"kubeconfig's credential, HTTP/2":   nil,
		"client's own credential, HTTP/1.1": {"Authorization", "Bearer " + testdaemon.Token},
	} {
		testnet.Run(t, name, func(t *testing.T) {
			r := testdaemon.Start(t, testdaemon.Servers(t, 1))
			w := r.Servers[0].Watch("/api/v1/pods", nil)
			resp, lines := r.Watch(t.Context(), "/api/v1/pods?watch=true", headers...)
			if resp.StatusCode != 200 {
				t.Fatalf("status %d", resp.StatusCode)
			}
			w.Await(1)
			for _, kind := range []string{"ADDED", "MODIFIED", "DELETED"} {
				w.Send(kind, map[string]string{"name": "p"})
				line, err := lines.ReadString('\n')
				if err != nil || !strings.Contains(line, kind) {
					t.Fatalf("event %q %v, want %s", line, err, kind)
				}
			}
			w.End()
			if rest, err := io.ReadAll(lines); err != nil || len(rest) != 0 {
				t.Errorf("after the end: %q, %v", rest, err)
			}
			want := "HTTP/2.0"
			if headers != nil {
				want = "HTTP/1.1"
			}
			if got := r.Servers[0].Requests("GET /api/v1/pods")[0].Proto; got != want {
				t.Errorf("the watch went over %s, want %s", got, want)
			}
		})
	}
}

// The server must see the end of a request that its client has abandoned.
// This test needs a real socket, which the hangup poller watches.
func TestAClientsDisconnectCancelsTheUpstreamRequest(t *testing.T) {
	t.Parallel()
	r := testdaemon.Start(t, testdaemon.Servers(t, 1))
	w := r.Servers[0].Watch("/api/v1/pods", nil)
	r.Handle("GET /api/v1/slow", fakeapi.Never())
	for _, path := range []string{"/api/v1/pods?watch=true", "/api/v1/slow"} {
		ctx, cancel := context.WithCancel(t.Context())
		left := make(chan error, 1)
		go func() {
			req, err := http.NewRequestWithContext(ctx, "GET", r.URL+path, nil)
			if err == nil {
				var resp *http.Response
				if resp, err = r.Client.Do(req); err == nil {
					_, err = io.Copy(io.Discard, resp.Body)
					resp.Body.Close()
				}
			}
			left <- err
		}()
		pattern, _, _ := strings.Cut(path, "?")
		r.Servers[0].Await("GET "+pattern, 1)
		cancel()
		begun := time.Now()
		if err := <-left; err == nil {
			t.Errorf("%s: the client's request ended without error", path)
		}
		r.Servers[0].AwaitDone("GET "+pattern, 1)
		t.Logf("%s: the server knew %v after the client left", path, time.Since(begun))
	}
	w.Await(0)
}

// The client must not mistake a truncated response for a complete one.
func TestABrokenBodyDoesNotEndCleanly(t *testing.T) {
	t.Parallel()
	for name, fault := range map[string]http.Handler{
		"with a length": fakeapi.RSTMidBody(1<<20, 100_000),
		"chunked":       fakeapi.RSTMidBody(-1, 100_000),
	} {
		testnet.Run(t, name, func(t *testing.T) {
			r := testdaemon.Start(t, testdaemon.Servers(t, 2))
			r.Handle("GET /api/v1/pods", fault)
			got := r.Do("GET", "/api/v1/pods", "")
			if got.Code != 200 || got.Err == nil {
				t.Errorf("code %d, error %v: want 200 and then an error", got.Code, got.Err)
			}
			if n := r.Received("GET /api/v1/pods"); n != 1 {
				t.Errorf("%d attempts after response headers, want 1", n)
			}
		})
	}
}

// TestHugeBodies streams 40 MB, ten times what is kept for a retry, through in
// both directions. The end-to-end tests do it with more, and look at memory.
func TestHugeBodies(t *testing.T) {
	testnet.Test(t, func(t *testing.T) {
		const size = 40 << 20
		r := testdaemon.Start(t, testdaemon.Servers(t, 1))
		r.Handle("GET /api/v1/huge", fakeapi.Huge(size))
		r.Handle("PUT /api/v1/huge", fakeapi.Text(200, "taken"))
		want, err := fakeapi.HashOfPattern(size)
		if err != nil {
			t.Fatal(err)
		}
		resp, err := r.Client.Get(r.URL + "/api/v1/huge")
		if err != nil {
			t.Fatal(err)
		}
		n, err := io.Copy(io.Discard, resp.Body)
		resp.Body.Close()
		if err != nil || n != size {
			t.Fatalf("download: %d bytes, %v", n, err)
		}
		req, err := http.NewRequest("PUT", r.URL+"/api/v1/huge", io.LimitReader(fakeapi.Pattern(), size))
		if err != nil {
			t.Fatal(err)
		}
		if resp, err = r.Client.Do(req); err != nil {
			t.Fatal(err)
		}
		if body := testdaemon.ReadAll(t, resp); resp.StatusCode != 200 || body != "taken" {
			t.Fatalf("upload: %d %q", resp.StatusCode, body)
		}
		got := r.Servers[0].AwaitDone("PUT /api/v1/huge", 1)[0]
		if got.BodyBytes != size || got.BodyHash != want {
			t.Errorf("the server got %d bytes with hash %s, want %d and %s", got.BodyBytes, got.BodyHash, size, want)
		}
	})
}

func TestAnInvalidStatusIsNotPassedOn(t *testing.T) {
	t.Parallel()
	testnet.Test(t, func(t *testing.T) {
		r := testdaemon.Start(t, testdaemon.Servers(t, 1))
		r.Handle("GET /api/v1/pods", http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(99) }))
		if got := r.Do("GET", "/api/v1/pods?watch=true", ""); got.Code != http.StatusBadGateway {
			t.Errorf("response %+v, want 502", got)
		}
		r.AwaitMetric(`kuberelay_streams{kind="watch"}`, "0")
	})
}

// TestABrokenBodyDoesNotEndCleanlyInHTTP10: there the end of the connection is the
// end of the response, so a broken response has to end it with a reset.
// This test needs a real socket, which the listener resets.
func TestABrokenBodyDoesNotEndCleanlyInHTTP10(t *testing.T) {
	t.Parallel()
	r := testdaemon.Start(t, testdaemon.Servers(t, 1))
	r.Handle("GET /api/v1/pods", fakeapi.RSTMidBody(-1, 100_000))
	c := r.Dial(t)
	c.Send("GET /api/v1/pods HTTP/1.0\r\nHost: localhost\r\n\r\n")
	if got, err := io.ReadAll(c.In); err == nil {
		t.Errorf("%d bytes and a clean end", len(got))
	}
}
