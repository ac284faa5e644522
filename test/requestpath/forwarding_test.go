package requestpath_test

import (
	"net/http"
	"strings"
	"testing"

	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
)

func TestARequestIsForwardedWithTheKubeconfigsToken(t *testing.T) {
	t.Parallel()
	const target = pod + "?labelSelector=app%3Dweb&dryRun=All"
	for name, test := range map[string]struct{ method, body string }{
		"a read":        {"GET", ""},
		"a write":       {"PATCH", podJSON},
		"a large write": {"PUT", strings.Repeat("x", 1<<20)},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := start(t)
			r.Handle(pod, fakeapi.Text(200, "ok"))

			got := r.Do(test.method, target, test.body, testdaemon.MarkHeader, name)

			wantResponse(t, got, 200, "ok")
			sent := r.One(name)
			if sent.Method != test.method || sent.Target != target {
				t.Errorf("the API server got %s %s, want %s %s", sent.Method, sent.Target, test.method, target)
			}
			if sent.BodyHash != fakeapi.HashOf([]byte(test.body)) {
				t.Errorf("the API server got a different body of %d bytes", sent.BodyBytes)
			}
			wantHeader(t, sent.Header, "Authorization", "Bearer "+testdaemon.Token)
		})
	}
}

func TestAResponseIsForwardedWithoutARetry(t *testing.T) {
	t.Parallel()
	const warning = `299 - "deprecated"`
	for _, code := range []int{201, 403, 409, 429, 500, 503} {
		t.Run(http.StatusText(code), func(t *testing.T) {
			t.Parallel()
			r := start(t)
			r.Handle(pods, fakeapi.Respond(code, "from the API server", "Warning", warning))

			got := r.Do("POST", pods, podJSON)

			wantResponse(t, got, code, "from the API server")
			wantHeader(t, got.Header, "Warning", warning)
			wantReceived(t, r, pods, 1)
		})
	}
}

func TestATruncatedResponseIsAborted(t *testing.T) {
	t.Parallel()
	r := start(t)
	beginning := strings.Repeat("x", 1<<20)
	r.Handle(pods, testdaemon.StaysOpen("application/json", beginning))
	body := open(t, r, pods)

	for _, server := range r.Servers {
		server.CutConnections()
	}

	wantAborted(t, body)
	wantReceived(t, r, pods, 1)
}

func TestAnUpgradedConnectionCarriesBytesBothWays(t *testing.T) {
	t.Parallel()
	r := start(t)
	r.Handle(testdaemon.PortForward, fakeapi.Upgrade("greeting"))
	conn := r.Dial(t)

	conn.Send(testdaemon.Lines("POST " + testdaemon.PortForward + " HTTP/1.1\nHost: localhost" + testdaemon.SPDY))

	got := conn.Receive("POST")
	if got.Code != 101 {
		t.Fatalf("got %d %s, want 101", got.Code, got.Body)
	}
	conn.Expect("greeting")
	conn.Echoes()
}

func wantHeader(t *testing.T, header http.Header, name, want string) {
	t.Helper()
	if got := strings.Join(header.Values(name), ", "); got != want {
		t.Errorf("%s is %q, want %q", name, got, want)
	}
}
