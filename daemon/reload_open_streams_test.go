package daemon_test

import (
	"bufio"
	"io"
	"net/http"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
	"github.com/kuberelay/kuberelay/internal/testing/testenv"
)

func TestAMovedSharedListenerEndsOnlyTheTunnelsAtItsOldAddress(t *testing.T) {
	testenv.NeedLinux(t, "a shared listener on a Unix socket")
	t.Parallel()
	r := testdaemon.StartShared(t, 1, func(_ *testdaemon.Shared, cfg *config.Configuration) {
		cfg.Grace = 100 * time.Millisecond
		cfg.Listeners[2].Identify = cfg.Listeners[0].Identify
	})
	r.Handle("GET "+testdaemon.PodExec, fakeapi.Upgrade(testdaemon.Greeting))
	exec := func(listener string) *testdaemon.Wire {
		return r.Upgrade(listener, testdaemon.PodExec, testdaemon.Bearer(testdaemon.AliceToken)+testdaemon.WebSocket)
	}
	atOldAddress := exec("sock")
	elsewhere := exec("proxy")
	r.Reload(func(cfg *config.Configuration) { cfg.Listeners[2].Address = "unix://" + r.Path("moved") })
	atNewAddress := exec("sock")
	atOldAddress.Rest() // fails when it stays open
	atNewAddress.Echoes()
	elsewhere.Echoes()
}

func startWithTwoSingleListeners(t *testing.T) *testdaemon.Shared {
	r := testdaemon.StartShared(t, 1, func(_ *testdaemon.Shared, cfg *config.Configuration) {
		cfg.Clusters[0].Balancer.Retry.HoldWhenAllDown = time.Minute
		cfg.Listeners[0] = singleListener("proxy")
		cfg.Listeners = append(cfg.Listeners, singleListener("second"))
	})
	r.Handle("GET "+testdaemon.PodExec, fakeapi.Upgrade(testdaemon.Greeting))
	return r
}

func TestAReloadedFilterEndsOnlyTheStreamsThatItRejects(t *testing.T) {
	t.Parallel()
	for name, test := range map[string]struct {
		edit                  func(*config.Listener)
		endsWatch, endsTunnel bool
	}{
		"the watch's path":  {func(l *config.Listener) { l.Filter.RejectPaths = []string{"/pods$"} }, true, false},
		"the tunnel's path": {func(l *config.Listener) { l.Filter.RejectPaths = []string{"/exec$"} }, false, true},
		"their method":      {func(l *config.Listener) { l.Filter.RejectMethods = []string{"GET"} }, true, true},
		"their host":        {func(l *config.Listener) { l.Filter.AcceptHosts = []string{"^example$"} }, true, true},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			r := startWithTwoSingleListeners(t)
			pods := r.Servers[0].Watch(testdaemon.Pods, nil)
			w := r.Connect("proxy")
			w.Send(testdaemon.Lines("GET " + testdaemon.Pods + "?watch=1 HTTP/1.1\nHost: localhost"))
			watch, err := http.ReadResponse(w.In, nil)
			if err != nil || watch.StatusCode != http.StatusOK {
				t.Fatalf("watch: %+v, %v", watch, err)
			}
			tunnel := r.AnonymousTunnel("proxy")
			elsewhere := r.AnonymousTunnel("second")
			r.Reload(func(*config.Configuration) {}) // the streams are now older than the previous handler
			r.Reload(func(cfg *config.Configuration) { test.edit(&cfg.Listeners[0]) })
			if test.endsTunnel {
				tunnel.Rest() // fails when it stays open
			} else {
				tunnel.Echoes()
			}
			want := io.EOF
			if !test.endsWatch {
				want = nil
				pods.Send("ADDED", map[string]any{})
			}
			if event, err := bufio.NewReader(watch.Body).ReadString('\n'); err != want {
				t.Errorf("the watch got %q and %v, want %v", event, err, want)
			}
			elsewhere.Echoes()
		})
	}
}

func TestAReloadedFilterRefusesAHeldExecButNoAdmittedWrite(t *testing.T) {
	t.Parallel()
	r := startWithTwoSingleListeners(t)
	r.Servers[0].Down()
	r.AwaitState(0, "DOWN")
	exec := r.Connect("proxy")
	exec.Send(testdaemon.Lines("GET " + testdaemon.PodExec + " HTTP/1.1\nHost: localhost" + testdaemon.WebSocket))
	write := r.Connect("proxy")
	write.Send(testdaemon.Lines("DELETE " + testdaemon.Pods + " HTTP/1.1\nHost: localhost"))
	r.Await("both are held", func() bool {
		held := r.Daemon.Status().InFlight
		return held.Upgrades == 1 && held.Requests == 1
	})
	r.Reload(func(cfg *config.Configuration) { cfg.Listeners[0].Filter.RejectPaths = []string{"/pods"} })
	r.Servers[0].Up()
	if got := exec.Receive("GET"); got.Code < http.StatusBadRequest {
		t.Errorf("the exec got %d, want an error", got.Code)
	}
	if got := write.Receive("DELETE"); got.Code != http.StatusOK {
		t.Errorf("the write got %d %s, want 200", got.Code, got.Body)
	}
}
