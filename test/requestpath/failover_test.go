package requestpath_test

import (
	"net/http"
	"testing"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
)

func TestARequestIsRetriedIfThatIsSafe(t *testing.T) {
	t.Parallel()
	unavailable := fakeapi.Status(503, metav1.StatusReasonServiceUnavailable, "unavailable", 0)
	for name, test := range map[string]struct {
		method, body string
		fault        http.Handler
	}{
		"a read whose connection is reset":    {"GET", "", fakeapi.RST()},
		"a read that gets a 503":              {"GET", "", unavailable},
		"a read of a watch cache that starts": {"GET", "", fakeapi.Initializing429()},
		"a write that gets a shutdown's 429":  {"POST", podJSON, fakeapi.ShuttingDown429()},
		"a write that gets a shutdown's 503":  {"POST", podJSON, fakeapi.ShuttingDown503()},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := start(t)
			r.Handle(pods, firstThen(test.fault, fakeapi.Text(200, "ok")))

			got := r.Do(test.method, pods, test.body, testdaemon.MarkHeader, name)

			wantResponse(t, got, 200, "ok")
			wantReceived(t, r, pods, 2)
			attempts := r.Seen(name)
			if len(attempts) != 2 {
				t.Errorf("%d attempts had the request's headers, want 2", len(attempts))
			}
			for _, attempt := range attempts {
				if attempt.BodyHash != fakeapi.HashOf([]byte(test.body)) {
					t.Errorf("an attempt had a different body of %d bytes", attempt.BodyBytes)
				}
			}
		})
	}
}

func TestAReadInFlightFailsOverWhenItsServerIsKilled(t *testing.T) {
	t.Parallel()
	r := start(t)
	r.Handle(pod, fakeapi.Text(200, "ok"))
	killed := r.Servers[r.Bound()]
	killed.Handle(pod, http.HandlerFunc(func(http.ResponseWriter, *http.Request) { killed.Down() }))

	got := r.Do("GET", pod, "")

	wantResponse(t, got, 200, "ok")
	killed.Await(pod, 1)
}

func TestAReadThatEveryServerFailsGetsTheirError(t *testing.T) {
	t.Parallel()
	r := start(t)
	r.Handle(pod, fakeapi.Text(503, "unavailable"))

	got := r.Do("GET", pod, "")

	wantResponse(t, got, 503, "unavailable")
	for _, server := range r.Servers {
		server.Await(pod, 1)
	}
}

func TestAHedgedReadGetsTheResponseOfAnotherServer(t *testing.T) {
	t.Parallel()
	r := start(t, testdaemon.Hedging)
	hung, _ := r.HangOne(fakeapi.Text(200, "ok"))

	got := r.Do("GET", testdaemon.HedgedPath, "")

	wantResponse(t, got, 200, "ok")
	r.Servers[hung].Await(testdaemon.HedgedPath, 1)
}
