package resume_test

import (
	"compress/gzip"
	"encoding/json"
	"io"
	"net/http"
	"testing"

	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
)

const firstState = testdaemon.Pods + "?watch=1&sendInitialEvents=true&resourceVersionMatch=NotOlderThan&allowWatchBookmarks=true"

// readFirstState reads the state of a history with one pod, and adds the watch to the audience.
func readFirstState(a *testdaemon.Audience, body io.Reader) {
	a.T.Helper()
	events := json.NewDecoder(body)
	for _, want := range []string{"ADDED", "BOOKMARK"} {
		if got, err := fakeapi.ReadPodEvent(events); got.Type != want {
			a.T.Fatalf("%+v, %v; want %s", got, err, want)
		}
	}
	a.Watches = append(a.Watches, events)
}

func TestAFirstStateIsCompressedOnlyOnItsWayFromTheServer(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		headers []string
		asked   string
	}{
		"over HTTP/2":              {[]string{"Accept-Encoding", "br, gzip"}, "gzip"},
		"over HTTP/1.1":            {[]string{"Accept-Encoding", "gzip", "Authorization", "Bearer own"}, "gzip"},
		"unless the client cannot": {[]string{"Accept-Encoding", "br"}, ""},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			a := testdaemon.NewAudience(testdaemon.Start(t, testdaemon.Servers(t, 2)))
			a.History.Happen("ADDED", "a")
			resp, body := a.Watch(t.Context(), firstState, tc.headers...)
			readFirstState(a, body)
			server := a.Servers[a.History.Serving()]
			asked := server.Requests("GET " + testdaemon.Pods)[0].Header.Get("Accept-Encoding")
			if got := resp.Header.Get("Content-Encoding"); asked != tc.asked || got != "" {
				t.Errorf("the server is asked for %q and the client gets %q, want %q and plain text", asked, got, tc.asked)
			}
			a.WantEvent(a.History.Happen("ADDED", "b"))
			server.Down()
			a.WantEvent(a.History.Happen("ADDED", "c"))
		})
	}
}

func TestCompressedAndPlainWatchesAreShared(t *testing.T) {
	t.Parallel()
	a := testdaemon.NewAudience(testdaemon.Start(t, testdaemon.Servers(t, 1)))
	a.History.Happen("ADDED", "a")
	for _, encoding := range []string{"identity", "gzip", "gzip"} {
		_, body := a.Watch(t.Context(), firstState, "Accept-Encoding", encoding)
		readFirstState(a, body)
	}
	a.WantEvent(a.History.Happen("ADDED", "b"))
	a.Want(1, 3)
}

func TestAHostCompressesAFirstStateForAProxy(t *testing.T) {
	t.Parallel()
	a := testdaemon.NewAudience(testdaemon.StartShared(t, 2).Relay)
	a.History.Happen("ADDED", "a")
	resp, body := a.Watch(t.Context(), firstState, "Accept-Encoding", "gzip", "Kuberelay-Attempt", "first, stream=1.0", "Authorization", "Bearer "+testdaemon.AliceToken)
	if got := resp.Header.Get("Content-Encoding"); resp.StatusCode != http.StatusOK || got != "gzip" {
		t.Fatalf("status %d with the encoding %q", resp.StatusCode, got)
	}
	var members gzip.Reader
	read := func(want string) {
		t.Helper()
		if err := members.Reset(body); err != nil {
			t.Fatal(err)
		}
		members.Multistream(false)
		got, err := fakeapi.ReadPodEvent(json.NewDecoder(&members))
		if _, end := io.ReadAll(&members); got.Name != want || end != nil {
			t.Fatalf("%+v, %v, %v; want the pod %s", got, err, end, want)
		}
	}
	read("a")
	a.Servers[a.History.Serving()].Down() // the next server's events are plain
	a.History.Happen("ADDED", "b")
	read("b")
}
