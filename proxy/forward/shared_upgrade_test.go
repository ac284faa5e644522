package forward_test

import (
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
	"github.com/kuberelay/kuberelay/internal/testing/testnet"
)

// TestSharedUpgradesHaveNoBody refuses those that announce one.
func TestSharedUpgradesHaveNoBody(t *testing.T) {
	t.Parallel()
	testnet.Test(t, func(t *testing.T) {
		r := testdaemon.StartShared(t, 1)
		r.Handle("*", fakeapi.Upgrade(""))
		for name, body := range map[string]string{
			"length":  "\nContent-Length: 4\r\n\r\nbody",
			"chunked": "\nTransfer-Encoding: chunked\r\n\r\n4\r\nbody\r\n0\r\n\r\n",
		} {
			for _, offer := range []string{testdaemon.WebSocket, testdaemon.SPDY} {
				w := r.Connect("proxy")
				headers, tail, _ := strings.Cut(body, "\r\n\r\n")
				w.Send(testdaemon.Lines("POST "+testdaemon.PodExec+" HTTP/1.1\nHost: localhost\n"+testdaemon.MarkHeader+": "+name+testdaemon.Bearer(testdaemon.AliceToken)+offer+headers) + tail +
					testdaemon.Lines("GET "+testdaemon.Pods+" HTTP/1.1\nHost: localhost\n"+testdaemon.MarkHeader+": "+name+testdaemon.Bearer(testdaemon.AliceToken)))
				if got := w.Receive("POST"); got.Code != 400 {
					t.Errorf("%s: answer %d %s", name, got.Code, got.Body)
				}
				_, _ = io.Copy(io.Discard, w.In) // to the connection's end, which may be a reset
				if arrived := r.Arrived(name); len(arrived) != 0 {
					t.Errorf("%s: arrived: %+v", name, arrived)
				}
			}
		}
	})
}

// TestSharedFailedUpgradeEndsTheConnection: what a client has sent after an
// upgrade that failed is never read as a request (CVE-2018-1002105).
func TestSharedFailedUpgradeEndsTheConnection(t *testing.T) {
	t.Parallel()
	testnet.Test(t, func(t *testing.T) {
		r := testdaemon.StartShared(t, 1)
		second := func(mark string) string {
			return testdaemon.Lines("GET " + testdaemon.Secrets + " HTTP/1.1\nHost: localhost\n" + testdaemon.MarkHeader + ": second-" + mark + testdaemon.Bearer(testdaemon.AliceToken))
		}
		for mark, c := range map[string]struct {
			response http.Handler
			code     int
		}{
			"403":       {fakeapi.Status(403, "Forbidden", "no", 0), 403},
			"500":       {fakeapi.Text(500, "no"), 500},
			"200":       {fakeapi.Text(200, "fine"), 502},
			"302":       {fakeapi.Respond(302, "", "Location", "https://evil.example/"), 502},
			"101-none":  {testdaemon.Verbatim("HTTP/1.1 400 Bad\r\nContent-Length: 0\r\n\r\n"), 400},
			"cut":       {fakeapi.RST(), 502},
			"malformed": {testdaemon.Verbatim("HTTP/1.1 1x1 ?\r\n\r\n"), 502},
		} {
			r.Handle("GET "+testdaemon.PodExec, c.response)
			for _, offer := range []string{testdaemon.WebSocket, testdaemon.SPDY} {
				w := r.Connect("proxy")
				w.Send(testdaemon.Lines("GET "+testdaemon.PodExec+" HTTP/1.1\nHost: localhost\n"+testdaemon.MarkHeader+": first-"+mark+testdaemon.Bearer(testdaemon.AliceToken)+offer) + second(mark))
				if got := w.Receive("GET"); got.Code != c.code {
					t.Errorf("%s: answer %d %s, want %d", mark, got.Code, got.Body, c.code)
				}
				_, _ = io.Copy(io.Discard, w.In) // to the connection's end, which may be a reset
			}
			if n := len(r.Arrived("first-" + mark)); n != 2 {
				t.Errorf("%s: %d upgrades arrived, want 2", mark, n)
			}
			if arrived := r.Arrived("second-" + mark); len(arrived) != 0 {
				t.Errorf("%s: what came after the upgrade arrived: %+v", mark, arrived)
			}
		}
	})
}

// The connection is also closed if the API server's error has a Location.
func TestSharedFailedUpgradeWithALocationEndsTheConnection(t *testing.T) {
	t.Parallel()
	testnet.Test(t, func(t *testing.T) {
		r := testdaemon.StartShared(t, 1)
		r.Handle("GET "+testdaemon.Pods+"?watch=1", fakeapi.Respond(403, "no", "Location", "https://evil.example/"))
		w := r.Connect("proxy")
		w.Send(testdaemon.Lines("GET "+testdaemon.Pods+"?watch=1 HTTP/1.1\nHost: localhost"+testdaemon.Bearer(testdaemon.AliceToken)+testdaemon.WebSocket) +
			testdaemon.Lines("GET "+testdaemon.Secrets+" HTTP/1.1\nHost: localhost\n"+testdaemon.MarkHeader+": second"+testdaemon.Bearer(testdaemon.AliceToken)))
		w.Receive("GET")
		r.WantConnectionEnd(w)
	})
}

// TestSharedServerSwitchesToWhatWasAskedFor: a 101 to a protocol that the client
// did not offer does not pass.
func TestSharedServerSwitchesToWhatWasAskedFor(t *testing.T) {
	t.Parallel()
	testnet.Test(t, func(t *testing.T) {
		r := testdaemon.StartShared(t, 1)
		r.Handle("GET "+testdaemon.PodExec,
			testdaemon.Verbatim("HTTP/1.1 101 Switching Protocols\r\nConnection: Upgrade\r\nUpgrade: h2c\r\nSet-Cookie: a=b\r\n\r\n"))
		if got := r.Ask(t, "GET "+testdaemon.PodExec+" HTTP/1.1\nHost: localhost"+testdaemon.Bearer(testdaemon.AliceToken)+testdaemon.WebSocket); got.Code == 101 {
			t.Errorf("response %d %v", got.Code, got.Header)
		}
	})
}
