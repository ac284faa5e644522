package requestpath_test

import (
	"encoding/json"
	"io"
	"net/http"
	"testing"

	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
)

// podWatch is a watch through a daemon whose API servers have one history.
type podWatch struct {
	*testdaemon.Relay
	history  *fakeapi.History
	replicas []*fakeapi.Replica
	events   *json.Decoder
	first    int // the server at which the watch began
}

// startWatch returns a watch that has delivered one event.
func startWatch(t *testing.T) *podWatch {
	t.Helper()
	w := &podWatch{Relay: start(t), history: fakeapi.NewHistory(t)}
	for _, server := range w.Servers {
		replica := w.history.Serve(server, pods)
		w.replicas = append(w.replicas, replica)
	}
	body := open(t, w.Relay, pods+"?watch=1&resourceVersion=100")
	w.events = json.NewDecoder(body)
	added := w.history.Happen("ADDED", "a")
	w.wantEvent(added)
	w.first = w.history.Serving()
	return w
}

// missEvent adds an event that the first server never sends.
func (w *podWatch) missEvent() fakeapi.PodEvent {
	w.replicas[w.first].Lag(true)
	return w.history.Happen("MODIFIED", "a")
}

func (w *podWatch) killServer() { w.Servers[w.first].Down() }

func (w *podWatch) endAtServer() { w.replicas[w.first].End() }

func (w *podWatch) drainServer() {
	w.T.Helper()
	if err := w.Daemon.Drain("test", w.Servers[w.first].Addr, true); err != nil {
		w.T.Fatal(err)
	}
}

func (w *podWatch) wantEvent(want fakeapi.PodEvent) {
	w.T.Helper()
	got, err := fakeapi.ReadPodEvent(w.events)
	if err != nil || got != want {
		w.T.Fatalf("got the event %v, error %v; want %v", got, err, want)
	}
}

func TestAResumedWatchDeliversEachEventOnce(t *testing.T) {
	t.Parallel()
	for name, interrupt := range map[string]func(*podWatch){
		"its server is killed":  (*podWatch).killServer,
		"its server ends it":    (*podWatch).endAtServer,
		"its server is drained": (*podWatch).drainServer,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			w := startWatch(t)
			missed := w.missEvent()

			interrupt(w)

			w.wantEvent(missed)
			deleted := w.history.Happen("DELETED", "a")
			w.wantEvent(deleted)
			w.replicas[w.first].Await(0)
		})
	}
}

func TestAResumedWatchEndsWithAnErrorIfItsVersionHasExpired(t *testing.T) {
	t.Parallel()
	w := startWatch(t)
	w.missEvent()
	w.history.Compact()

	w.endAtServer()

	w.wantEvent(fakeapi.PodEvent{Type: "ERROR"})
	event, err := fakeapi.ReadPodEvent(w.events)
	if err != io.EOF {
		t.Errorf("got the event %v, error %v; want a clean end", event, err)
	}
}

// The lines have the timestamps that kuberelay requests in order to resume a log.
const (
	podLog  = pod + "/log"
	lineOne = "2026-01-01T00:00:00.000000001Z one\n"
	lineTwo = "2026-01-01T00:00:00.000000002Z two\n"
)

// interruptedLog follows a log, reads its first line, and kills its server. The other server
// responds with resumed.
func interruptedLog(t *testing.T, resumed http.Handler) io.Reader {
	t.Helper()
	r := start(t)
	r.Handle(podLog, firstThen(testdaemon.StaysOpen("text/plain", lineOne), resumed))
	for _, server := range r.Servers {
		server.HandleLogHead(podLog)
	}
	log := open(t, r, podLog+"?follow=true")
	wantText(t, log, "one\n")
	first := 0
	if len(r.Servers[0].Requests(podLog+"?follow=*")) == 0 {
		first = 1
	}
	r.Servers[first].Down()
	r.Servers[1-first].Await(podLog+"?follow=*", 1)
	return log
}

func TestAResumedLogDeliversEachLineOnce(t *testing.T) {
	t.Parallel()
	log := interruptedLog(t, fakeapi.Text(200, lineOne+lineTwo))

	rest, err := io.ReadAll(log)
	if err != nil || string(rest) != "two\n" {
		t.Errorf("got %q, error %v; want the second line and a clean end", rest, err)
	}
}

func TestAResumedLogIsAbortedIfLinesMayBeMissing(t *testing.T) {
	t.Parallel()
	rotated := fakeapi.Text(200, lineTwo)
	log := interruptedLog(t, rotated)

	wantAborted(t, log)
}

func wantText(t *testing.T, body io.Reader, want string) {
	t.Helper()
	got := make([]byte, len(want))
	n, err := io.ReadFull(body, got)
	if err != nil || string(got) != want {
		t.Fatalf("got %q, error %v; want %q", got[:n], err, want)
	}
}
