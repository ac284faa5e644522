//go:build slow

package daemon_test

import (
	"encoding/json"
	"io"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
)

// moving is a daemon with watches whose cluster or credential a reload replaces.
type moving struct {
	*testdaemon.Shared
	history *fakeapi.History
	replica *fakeapi.Replica
	as      []string
	ended   atomic.Int64
}

func startMoving(t *testing.T, single bool, grace time.Duration) *moving {
	t.Helper()
	m := &moving{Shared: testdaemon.StartShared(t, 1, func(_ *testdaemon.Shared, cfg *config.Configuration) {
		if single {
			cfg.Listeners[0] = singleListener("proxy")
		}
		cfg.Grace = grace
		l := &testdaemon.ClientOf(cfg, "alice").Limits
		l.MaxWatches, l.RequestsPerSecond, l.Burst = 10_000, 10_000, 10_000
	})}
	if !single {
		m.as = []string{"Authorization", "Bearer " + testdaemon.AliceToken}
	}
	m.history = fakeapi.NewHistory(t)
	m.replica = m.history.Serve(m.Servers[0], testdaemon.Pods)
	return m
}

// watch opens a watch that has its first event.
func (m *moving) watch(t *testing.T) *json.Decoder {
	t.Helper()
	_, body := m.Relay.Watch(t.Context(), testdaemon.Pods+"?watch=1&resourceVersion=100", m.as...)
	events := json.NewDecoder(body)
	wantEvent(t, events, m.history.Happen("ADDED", "a"))
	return events
}

func (m *moving) watchMany(t *testing.T, n int) {
	t.Helper()
	for i := range n { // identical ones would share one at the API server
		_, body := m.Relay.Watch(t.Context(), testdaemon.Pods+"?watch=1&resourceVersion=100&labelSelector=a"+strconv.Itoa(i), m.as...)
		go func() {
			_, _ = io.Copy(io.Discard, body)
			m.ended.Add(1)
		}()
	}
}

// TestMoreWatchesMoveThanTheGracePeriodHasRoomFor: they move one after the other, and none
// is cut because its turn has not come.
func TestMoreWatchesMoveThanTheGracePeriodHasRoomFor(t *testing.T) {
	for name, single := range map[string]bool{"single": true, "shared": false} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			const n = 120
			m := startMoving(t, single, 50*time.Millisecond)
			m.watchMany(t, n)
			m.Reload(func(cfg *config.Configuration) { pointAt(&cfg.Clusters[0], m.Servers[0]) })
			m.Await("all have moved", func() bool {
				open, ever := m.replica.Watchers()
				return open == n && ever >= 2*n
			})
			if ended := m.ended.Load(); ended != 0 {
				t.Errorf("%d of %d watches have ended", ended, n)
			}
		})
	}
}

// TestWatchesThatShareOneMoveTogether: they share one again afterwards.
func TestWatchesThatShareOneMoveTogether(t *testing.T) {
	t.Parallel()
	m := startMoving(t, true, 5*time.Second)
	var watches []*json.Decoder
	for range 3 {
		_, body := m.Relay.Watch(t.Context(), testdaemon.Pods+"?watch=1&resourceVersion=100")
		watches = append(watches, json.NewDecoder(body))
	}
	m.AwaitMetric(`kuberelay_shared_watch_clients{cluster="test"}`, "3")
	m.Reload(func(cfg *config.Configuration) { pointAt(&cfg.Clusters[0], m.Servers[0]) })
	m.AwaitMetric(`kuberelay_stream_resumes_total{cluster="test",reason="reload",result="resumed"}`, "3")
	m.replica.Await(1)
	event := m.history.Happen("ADDED", "a")
	for _, events := range watches {
		wantEvent(t, events, event)
	}
}

// TestTheNextReloadFindsWatchesThatMove: none stays at a cluster that is gone.
func TestTheNextReloadFindsWatchesThatMove(t *testing.T) {
	t.Parallel()
	const n = 150
	m := startMoving(t, true, time.Second)
	m.watchMany(t, n)
	m.Reload(func(cfg *config.Configuration) { pointAt(&cfg.Clusters[0], m.Servers[0]) })
	m.Await("some have moved", func() bool {
		_, ever := m.replica.Watchers()
		return ever > n+20
	})
	m.Reload(func(cfg *config.Configuration) {
		pointAt(&cfg.Clusters[0], m.Other)
		cfg.Clusters[0].Kubeconfig.Path = "/third"
	})
	m.Await("all have ended", func() bool { return m.ended.Load() == n })
}

// TestAWatchDoesNotMoveToWhereTheListenerWouldRefuseIt now.
func TestAWatchDoesNotMoveToWhereTheListenerWouldRefuseIt(t *testing.T) {
	t.Parallel()
	for name, change := range map[string]func(*config.Listener){
		"another cluster":   func(l *config.Listener) { l.Cluster = "other" },
		"a narrower filter": func(l *config.Listener) { l.Filter.RejectPaths = []string{"^/api/.*/pods"} },
		"another prefix":    func(l *config.Listener) { l.APIPrefix = "/k8s/" },
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			m := startMoving(t, true, 5*time.Second)
			events := m.watch(t)
			m.Reload(func(cfg *config.Configuration) {
				change(&cfg.Listeners[0])
				pointAt(&cfg.Clusters[0], m.Servers[0])
			})
			if event, err := fakeapi.ReadPodEvent(events); err != io.EOF {
				t.Errorf("%+v, %v, want a clean end", event, err)
			}
			if _, ever := m.replica.Watchers(); ever != 1 {
				t.Errorf("the API server got %d watches, want the first one only", ever)
			}
		})
	}
}

// TestAWatchThatCannotMoveEndsAtOnce: its cluster is another one now, and down. The watch waits
// neither for the grace period nor for an API server.
func TestAWatchThatCannotMoveEndsAtOnce(t *testing.T) {
	t.Parallel()
	const n = 100
	m := startMoving(t, false, time.Hour)
	m.watchMany(t, n)
	third := fakeapi.New(t, fakeapi.Options{UID: "third"})
	third.Down()
	m.Reload(func(cfg *config.Configuration) {
		pointAt(&cfg.Clusters[0], third)
		cfg.Credentials[0].TokenFile = m.Path("other")
	})
	m.Await("all have ended", func() bool { return m.ended.Load() == n })
	if searches := m.Logs.FilterMessage("stream finds no API server").Len(); searches > 0 {
		t.Errorf("the watches have searched for an API server %d times", searches)
	}
	for _, e := range m.Events("") {
		if upstream := e.Annotations["kuberelay/upstream"]; upstream == third.Addr {
			t.Fatalf("the audit log names %s, which was never asked", upstream)
		}
	}
}

// TestALongEventIsWhole, whatever a reload does meanwhile. The watch has no version yet
// from which it could go on.
func TestALongEventIsWhole(t *testing.T) {
	t.Parallel()
	r := testdaemon.StartShared(t, 1)
	watched := r.Servers[0].Watch(testdaemon.Pods, nil)
	_, body := r.Relay.Watch(t.Context(), testdaemon.Pods+"?watch=1", "Authorization", "Bearer "+testdaemon.AliceToken)
	frame := `{"type":"ADDED","object":{"kind":"Pod","apiVersion":"v1","metadata":{"name":"a","resourceVersion":"7","annotations":{"x":"` +
		strings.Repeat("x", 30_000) + `"}}}}` + "\n"
	watched.Raw([]byte(frame[:20_000]))
	if _, err := body.Peek(4000); err != nil {
		t.Fatal(err)
	}
	r.Reload(func(cfg *config.Configuration) { pointAt(&cfg.Clusters[0], r.Other) })
	watched.Raw([]byte(frame[20_000:]))
	if got, err := io.ReadAll(body); err != nil || string(got) != frame {
		t.Errorf("%d of %d bytes, %v", len(got), len(frame), err)
	}
}

// TestTheNextCredentialFindsAWatchThatMoves: it goes on with the latest one.
func TestTheNextCredentialFindsAWatchThatMoves(t *testing.T) {
	t.Parallel()
	m := startMoving(t, false, 5*time.Second)
	events := m.watch(t)
	release := make(chan struct{})
	m.Servers[0].Handle("GET "+testdaemon.Pods, fakeapi.Until(release, fakeapi.Text(503, "slow")))
	m.Reload(func(cfg *config.Configuration) { cfg.Credentials[0].TokenFile = m.Path("other") })
	m.Servers[0].Await("GET "+testdaemon.Pods, 2)
	m.history.Serve(m.Servers[0], testdaemon.Pods)
	m.Reload(func(cfg *config.Configuration) { cfg.Credentials[0].TokenFile = m.File("third", testdaemon.OtherToken) })
	close(release)
	wantEvent(t, events, m.history.Happen("ADDED", "b"))
}
