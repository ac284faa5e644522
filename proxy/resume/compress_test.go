package resume_test

import (
	"bufio"
	"bytes"
	"compress/gzip"
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
	"github.com/kuberelay/kuberelay/internal/testing/testnet"
)

const firstState = testdaemon.Pods + "?watch=1&sendInitialEvents=true&resourceVersionMatch=NotOlderThan&allowWatchBookmarks=true"

// readFirstState reads the state of a history with one pod, and adds the watch to the audience.
func readFirstState(a *testdaemon.Audience, resp *http.Response, body io.Reader) {
	a.T.Helper()
	if resp.Header.Get("Content-Encoding") == "gzip" { // read as net/http does
		var err error
		if body, err = gzip.NewReader(body); err != nil {
			a.T.Fatal(err)
		}
	}
	events := json.NewDecoder(body)
	for _, want := range []string{"ADDED", "BOOKMARK"} {
		if got, err := fakeapi.ReadPodEvent(events); got.Type != want {
			a.T.Fatalf("%+v, %v; want %s", got, err, want)
		}
	}
	a.Watches = append(a.Watches, events)
}

func TestInitialEventsAreCompressedAllTheWay(t *testing.T) {
	t.Parallel()
	for name, tc := range map[string]struct {
		headers []string
		asked   string
	}{
		"over HTTP/2":              {[]string{"Accept-Encoding", "br, gzip"}, "gzip"},
		"over HTTP/1.1":            {[]string{"Accept-Encoding", "gzip", "Authorization", "Bearer own"}, "gzip"},
		"unless the client cannot": {[]string{"Accept-Encoding", "br"}, ""},
	} {
		testnet.Run(t, name, func(t *testing.T) {
			a := testdaemon.NewAudience(testdaemon.Start(t, testdaemon.Servers(t, 2)))
			a.History.Happen("ADDED", "a")
			resp, body := a.Watch(t.Context(), firstState, tc.headers...)
			readFirstState(a, resp, body)
			server := a.Servers[a.History.Serving()]
			asked := server.Requests("GET " + testdaemon.Pods)[0].Header.Get("Accept-Encoding")
			if got := resp.Header.Get("Content-Encoding"); asked != tc.asked || got != tc.asked {
				t.Errorf("the server is asked for %q and the client gets %q, want %q for both", asked, got, tc.asked)
			}
			a.WantEvent(a.History.Happen("ADDED", "b"))
			server.Down()
			a.WantEvent(a.History.Happen("ADDED", "c"))
		})
	}
}

func TestCompressedAndPlainWatchesAreShared(t *testing.T) {
	t.Parallel()
	testnet.Test(t, func(t *testing.T) {
		a := testdaemon.NewAudience(testdaemon.Start(t, testdaemon.Servers(t, 1)))
		a.History.Happen("ADDED", "a")
		for _, encoding := range []string{"identity", "gzip", "gzip"} {
			resp, body := a.Watch(t.Context(), firstState, "Accept-Encoding", encoding)
			readFirstState(a, resp, body)
		}
		a.WantEvent(a.History.Happen("ADDED", "b"))
		a.Want(1, 3)
	})
}

func TestAHostCompressesAFirstStateForAProxy(t *testing.T) {
	t.Parallel()
	testnet.Test(t, func(t *testing.T) {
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
	})
}

func TestSimilarEventsAreCompressedTogether(t *testing.T) {
	t.Parallel()
	testnet.Test(t, func(t *testing.T) {
		var spec []byte
		for i := range 100 {
			spec = fmt.Appendf(spec, `{"name":"SETTING_%d","value":"%x"},`, i, sha256.Sum224([]byte{byte(i)}))
		}
		event := fmt.Appendf(nil, `{"type":"ADDED","object":{"metadata":{"resourceVersion":"5"},"env":[%s{}]}}`+"\n", spec)
		events := bytes.Repeat(event, 100)
		s := testdaemon.NewStreams(t, 1)
		s.Servers[0].Handle(testdaemon.PodWatches, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Content-Type", "application/json")
			w.Header().Set("Content-Encoding", "gzip")
			w.Write(fakeapi.Gzip(events))
		}))
		var received bytes.Buffer
		body, err := gzip.NewReader(io.TeeReader(stall(s, testdaemon.AllPods+"?watch=true&sendInitialEvents=true"), &received))
		if err != nil {
			t.Fatal(err)
		}
		s.Read(body, string(events))
		if oneByOne := 100 * len(fakeapi.Gzip(event)); received.Len() > oneByOne/2 {
			t.Errorf("%d bytes, and %d if compressed one by one", received.Len(), oneByOne)
		}
	})
}

func TestACompressedWatchIsOneGzipMember(t *testing.T) {
	t.Parallel()
	for name, end := range map[string]func(*testdaemon.Shared){
		"kuberelay stops":       func(r *testdaemon.Shared) { testdaemon.Stop(r.T, r.Daemon) },
		"the client is revoked": func(r *testdaemon.Shared) { r.Revoke("alice") },
	} {
		testnet.Run(t, name, func(t *testing.T) {
			r := testdaemon.StartShared(t, 2)
			a := testdaemon.NewAudience(r.Relay)
			initial, later := strings.Repeat("a", 1000), strings.Repeat("b", 1000)
			a.History.Happen("ADDED", initial)
			_, body := a.Watch(t.Context(), firstState, "Accept-Encoding", "gzip", "Authorization", "Bearer "+testdaemon.AliceToken)
			var wire strings.Builder
			rest := bufio.NewReader(io.TeeReader(body, &wire))
			member, err := gzip.NewReader(rest)
			if err != nil {
				t.Fatal(err)
			}
			member.Multistream(false) // as curl
			readFirstState(a, new(http.Response), member)
			a.WantEvent(a.History.Happen("ADDED", later))
			a.Servers[a.History.Serving()].Down()
			a.WantEvent(a.History.Happen("ADDED", strings.Repeat("c", 2000)))
			end(r)
			if _, err := io.ReadAll(member); err != nil {
				t.Errorf("the member ends with %v, want a valid trailer", err)
			}
			if more, err := io.ReadAll(rest); len(more) > 0 || err != nil {
				t.Errorf("%q and %v follow the member", more, err)
			}
			if strings.Contains(wire.String(), initial) || !strings.Contains(wire.String(), later) {
				t.Error("want only the initial events to be compressed")
			}
		})
	}
}

func TestACompressedWatchThatTheServerEndsHasItsTrailer(t *testing.T) {
	t.Parallel()
	testnet.Test(t, func(t *testing.T) {
		for _, events := range []string{"", `{"type":"ERROR","object":{"kind":"Status","code":410}}` + "\n"} {
			s := testdaemon.NewStreams(t, 1)
			s.Servers[0].Handle(testdaemon.PodWatches, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
				w.Header().Set("Content-Type", "application/json")
				w.Header().Set("Content-Encoding", "gzip")
				w.Write(fakeapi.Gzip([]byte(events)))
			}))
			body, err := gzip.NewReader(stall(s, testdaemon.AllPods+"?watch=true&sendInitialEvents=true"))
			if err != nil {
				t.Fatal(err)
			}
			if got, err := io.ReadAll(body); string(got) != events || err != nil {
				t.Errorf("got %q and %v, want %q and a clean end", got, err, events)
			}
		}
	})
}
