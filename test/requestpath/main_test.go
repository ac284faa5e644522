package requestpath_test

import (
	"encoding/json"
	"io"
	"net/http"
	"os"
	"sync/atomic"
	"testing"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/testing/leaktest"
	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
)

func TestMain(m *testing.M) { leaktest.Main(m) }

const (
	pods    = testdaemon.Pods
	pod     = pods + "/a"
	podJSON = `{"metadata":{"name":"a"}}`
)

// start runs a daemon with a single listener in front of two API servers. Probes are rare, so that
// the test's request is the first to meet a fault.
func start(t *testing.T, edits ...func(*config.Configuration)) *testdaemon.Relay {
	t.Helper()
	edits = append(edits, testdaemon.RareProbes)
	r := testdaemon.Start(t, testdaemon.Servers(t, 2), edits...)
	r.Client.Timeout = time.Minute
	return r
}

// firstThen serves one request with first and all later ones with then, whichever servers they reach.
func firstThen(first, then http.Handler) http.Handler {
	var requests atomic.Int32
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		n := requests.Add(1)
		if n == 1 {
			first.ServeHTTP(w, r)
			return
		}
		then.ServeHTTP(w, r)
	})
}

// wantResponse checks that a response is complete, and has this status code and body.
func wantResponse(t *testing.T, got testdaemon.Reply, code int, body string) {
	t.Helper()
	if got.Err != nil || got.Code != code || got.Body != body {
		t.Errorf("got %d %q, error %v; want %d %q", got.Code, got.Body, got.Err, code, body)
	}
}

// wantStatus checks that a response is kuberelay's own Status, with this status code and cause.
func wantStatus(t *testing.T, got testdaemon.Reply, code int, cause metav1.CauseType) {
	t.Helper()
	var status metav1.Status
	if err := json.Unmarshal([]byte(got.Body), &status); err != nil {
		t.Fatalf("got %+v, want a Status: %v", got, err)
	}
	if status.Details == nil || len(status.Details.Causes) == 0 {
		t.Fatalf("got %d %s, want a Status with a cause", got.Code, got.Body)
	}
	if got.Code != code || status.Details.Causes[0].Type != cause {
		t.Errorf("got %d %s, want %d with the cause %s", got.Code, got.Body, code, cause)
	}
}

// wantReceived checks how many requests that match a pattern have reached the API servers.
func wantReceived(t *testing.T, r *testdaemon.Relay, pattern string, want int) {
	t.Helper()
	if got := r.Received(pattern); got != want {
		t.Errorf("the API servers received %q %d times, want %d", pattern, got, want)
	}
}

// open sends a GET that must succeed, and returns its unread body.
func open(t *testing.T, r *testdaemon.Relay, target string) io.Reader {
	t.Helper()
	resp, body := r.Watch(t.Context(), target)
	if resp.StatusCode != 200 {
		t.Fatalf("GET %s: got %d, want 200", target, resp.StatusCode)
	}
	return body
}

// wantAborted checks that a body ends with an error, and before the client's own timeout.
func wantAborted(t *testing.T, body io.Reader) {
	t.Helper()
	n, err := io.Copy(io.Discard, body)
	if err == nil || os.IsTimeout(err) {
		t.Errorf("got %d more bytes, error %v; want the response to be aborted", n, err)
	}
}
