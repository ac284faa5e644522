package requestpath_test

import (
	"net/http"
	"strings"
	"testing"

	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
)

// The stored pod, as it is read back by [readBack].
const (
	oldPod = `{"metadata":{"name":"a","uid":"1","creationTimestamp":"2020-01-01T00:00:00Z"}}`
	newPod = `{"metadata":{"name":"a","uid":"1","creationTimestamp":"2030-01-01T00:00:00Z"}}`
	noPod  = `{"kind":"Status","reason":"NotFound","details":{"name":"a","kind":"pods"}}`
)

// readBack responds as a server whose clock shows the moment at which [newPod] was created.
func readBack(code int, body string) http.Handler {
	return fakeapi.Respond(code, body, "Date", "Tue, 01 Jan 2030 00:00:00 GMT")
}

// retryWrites sets --retry-writes.
func retryWrites(on bool) func(*config.Configuration) {
	return testdaemon.EditListener(func(l *config.Listener) { l.RetryWrites = &on })
}

// loseWrite sends a write whose server closes the connection without a response. If the write is sent
// again, repeat serves it.
func loseWrite(r *testdaemon.Relay, request, body string, repeat http.Handler) testdaemon.Reply {
	r.T.Helper()
	r.Handle(request, firstThen(fakeapi.Hangup(), repeat))
	method, path, _ := strings.Cut(request, " ")
	return r.Do(method, path, body, "Content-Type", "application/json")
}

func TestALostWriteIsNotRepeatedUnlessTheFlagCoversIt(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		flag          bool
		request, body string
	}{
		"an update without the flag": {false, "PUT " + pod, podJSON},
		"a create with generateName": {true, "POST " + pods, `{"metadata":{"generateName":"a"}}`},
		"a delete of a collection":   {true, "DELETE " + pods, ""},
		"an eviction":                {true, "POST " + pod + "/eviction", podJSON},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := start(t, retryWrites(test.flag))

			got := loseWrite(r, test.request, test.body, fakeapi.Text(200, "ok"))

			wantStatus(t, got, 502, "UpstreamLost")
			wantReceived(t, r, test.request, 1)
		})
	}
}

func TestALostWriteSucceedsOnlyIfTheClusterConfirmsIt(t *testing.T) {
	t.Parallel()
	accepted := fakeapi.Text(200, "{}")
	conflict := fakeapi.Text(409, "{}")
	older := readBack(200, oldPod)
	created := readBack(200, newPod)
	gone := readBack(404, noPod)
	for name, test := range map[string]struct {
		request, body      string
		repeat, read       http.Handler
		wantCode, wantSent int
	}{
		"an update whose repeat is accepted":  {"PUT " + pod, podJSON, accepted, older, 200, 2},
		"an update whose repeat conflicts":    {"PUT " + pod, podJSON, conflict, older, 502, 2},
		"an update that is lost twice":        {"PUT " + pod, podJSON, fakeapi.Hangup(), older, 502, 2},
		"a create that has taken effect":      {"POST " + pods, podJSON, conflict, created, 201, 2},
		"a create of a pod that existed":      {"POST " + pods, podJSON, conflict, older, 502, 2},
		"a delete that has taken effect":      {"DELETE " + pod, "", accepted, gone, 200, 1},
		"a delete that has not taken effect":  {"DELETE " + pod, "", accepted, older, 200, 2},
		"a delete of a pod that was replaced": {"DELETE " + pod, "", accepted, created, 502, 1},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := start(t, retryWrites(true))
			r.Handle("GET "+pod, test.read)

			got := loseWrite(r, test.request, test.body, test.repeat)

			if got.Err != nil || got.Code != test.wantCode {
				t.Errorf("got %+v, want %d", got, test.wantCode)
			}
			if got.Header.Get("Warning") == "" {
				t.Error("the response has no warning about the lost write")
			}
			wantReceived(t, r, test.request, test.wantSent)
		})
	}
}
