package forward_test

import (
	"io"
	"net/http"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
	"github.com/kuberelay/kuberelay/internal/testing/testnet"
)

// TestResponseDoesNotWaitForAStalledUpload has the API server respond before the
// client has sent its whole body, which the client then keeps back.
func TestResponseDoesNotWaitForAStalledUpload(t *testing.T) {
	t.Parallel()
	testnet.Test(t, func(t *testing.T) {
		r := testdaemon.Start(t, testdaemon.Servers(t, 1))
		r.Handle("POST /api/v1/pods", http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Content-Length", "5")
			w.WriteHeader(http.StatusRequestEntityTooLarge)
			_, _ = io.WriteString(w, "large")
		}))
		c := r.Dial(t)
		c.Send("POST /api/v1/pods HTTP/1.1\r\nHost: localhost\r\nContent-Length: 1000000\r\n\r\n" + strings.Repeat("x", 20_000))
		if got := c.Receive("POST"); got.Code != 413 || got.Body != "large" {
			t.Errorf("response %d %q, want the API server's 413", got.Code, got.Body)
		}
	})
}

// Either side aborts in the middle of a body. Each request must end without a retry, and the daemon
// must keep serving. Run with -race: three goroutines share the connection.
func TestUploadsThatAreAborted(t *testing.T) {
	t.Parallel()
	testnet.Test(t, func(t *testing.T) {
		r := testdaemon.Start(t, testdaemon.Servers(t, 2))
		r.Handle("POST /api/v1/reset", fakeapi.RSTEarly())
		r.Handle("POST /api/v1/half", http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Content-Length", "1000")
			_, _ = io.WriteString(w, "half")
			_ = http.NewResponseController(w).Flush()
			if conn, _, err := http.NewResponseController(w).Hijack(); err == nil {
				conn.Close()
			}
		}))
		r.Handle("POST /api/v1/never", fakeapi.Never())
		headers := func(path string) string {
			return "POST " + path + " HTTP/1.1\r\nHost: localhost\r\nContent-Length: 1000000\r\n\r\n" + strings.Repeat("x", 40_000)
		}
		const each = 10
		var all sync.WaitGroup
		for range each {
			reset, half, left := r.Dial(t), r.Dial(t), r.Dial(t)
			all.Go(func() {
				if _, err := io.WriteString(reset.Conn, headers("/api/v1/reset")); err != nil {
					t.Error(err)
				}
				if resp, err := http.ReadResponse(reset.In, nil); err != nil ||
					resp.StatusCode != http.StatusBadGateway || resp.Header.Get("Retry-After") != "" {
					t.Errorf("reset: %+v, %v, want 502 without Retry-After", resp, err)
				}
			})
			all.Go(func() {
				if _, err := io.WriteString(half.Conn, headers("/api/v1/half")); err != nil {
					t.Error(err)
				}
				resp, err := http.ReadResponse(half.In, nil)
				if err != nil {
					return // the connection's reset was faster
				}
				if got, err := io.ReadAll(resp.Body); err == nil {
					t.Errorf("half an answer ends in order after %d bytes", len(got))
				}
			})
			all.Go(func() {
				if _, err := io.WriteString(left.Conn, headers("/api/v1/never")); err != nil {
					t.Error(err)
				}
				r.Do("GET", "/version", "") // some time, with something of use in it
				left.Conn.Close()
			})
		}
		all.Wait()
		r.AwaitInFlight(0)
		for _, path := range []string{"/api/v1/reset", "/api/v1/half"} {
			if n := r.Received("POST " + path); n != each {
				t.Errorf("%s was received %d times, want %d", path, n, each)
			}
		}
		if got := r.Do("GET", "/version", ""); got.Code != 200 {
			t.Errorf("afterwards: %+v", got)
		}
	})
}

// Clients finish sending large bodies before they read the refusal. Those bytes must not count as
// incomplete headers.
func TestRefusedUploadsDoNotCountAsIncompleteHeaders(t *testing.T) {
	t.Parallel()
	testnet.Test(t, func(t *testing.T) {
		r := testdaemon.Start(t, testdaemon.Servers(t, 1))
		r.Handle("POST "+testdaemon.Secrets,
			http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(http.StatusForbidden) }))
		const size = 1 << 20
		upload := testdaemon.Lines("POST "+testdaemon.Secrets+" HTTP/1.1\nHost: localhost\nContent-Length: "+strconv.Itoa(size)) + strings.Repeat("a", size)
		for range 40 { // they stay open
			w := r.Dial(t)
			w.Send(upload)
			if got := w.Receive("POST"); got.Code != http.StatusForbidden {
				t.Fatalf("got %+v, want 403", got)
			}
		}
		if warned := r.Logs.FilterMessageSnippet("incomplete request headers").Len(); warned != 0 {
			t.Error("connections were closed for heads that never end")
		}
	})
}
