package daemon_test

import (
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
)

// singleListener is a listener that knows no clients and lets exec pass.
func singleListener(name string) config.Listener {
	l := config.DefaultListener(name, "127.0.0.1:0", "test")
	l.Filter.RejectPaths = nil
	return l
}

// TestListenerThatBecomesSharedEndsItsTunnels makes a single listener a shared
// one: what nobody was identified for ends.
func TestListenerThatBecomesSharedEndsItsTunnels(t *testing.T) {
	t.Parallel()
	single := true
	r := testdaemon.StartShared(t, 1, func(_ *testdaemon.Shared, cfg *config.Configuration) {
		if single {
			cfg.Listeners[0] = singleListener("proxy")
		}
	})
	r.Handle("GET "+testdaemon.PodExec, fakeapi.Upgrade(testdaemon.Greeting))
	tunnel := r.AnonymousTunnel("proxy")
	single = false
	r.Reload(func(*config.Configuration) {})
	tunnel.Rest() // fails when it stays open
}

// TestListenerThatBecomesSharedEndsWhatIsHeld makes a single listener a shared
// one while a request through it is held: it is not sent when a server is back.
func TestListenerThatBecomesSharedEndsWhatIsHeld(t *testing.T) {
	t.Parallel()
	single := true
	r := testdaemon.StartShared(t, 1, func(_ *testdaemon.Shared, cfg *config.Configuration) {
		cfg.Clusters[0].Balancer.Retry.HoldWhenAllDown = time.Minute
		if single {
			cfg.Listeners[0] = singleListener("proxy")
		}
	})
	r.Handle("GET "+testdaemon.PodExec, fakeapi.Upgrade(testdaemon.Greeting))
	r.Servers[0].Down()
	r.AwaitState(0, "DOWN")
	w := r.Connect("proxy")
	w.Send(testdaemon.Lines("GET " + testdaemon.PodExec + " HTTP/1.1\nHost: localhost\n" + testdaemon.MarkHeader + ": held" + testdaemon.WebSocket))
	r.Await("it is held", func() bool { return r.Daemon.Status().InFlight.Upgrades == 1 })
	single = false
	r.Reload(func(*config.Configuration) {})
	r.Servers[0].Up()
	r.AwaitState(0, "READY")
	w.Rest() // fails when it stays open
	if n := len(r.Arrived("held")); n != 0 {
		t.Errorf("%d anonymous requests arrived after the listener was a shared one", n)
	}
}

// TestListenerThatIsRemovedEndsItsTunnels removes a single listener: its tunnels
// get the grace time, and what is open at others notices nothing.
func TestListenerThatIsRemovedEndsItsTunnels(t *testing.T) {
	t.Parallel()
	single := true
	r := testdaemon.StartShared(t, 1, func(_ *testdaemon.Shared, cfg *config.Configuration) {
		cfg.Grace = 500 * time.Millisecond
		if single {
			cfg.Listeners = append(cfg.Listeners, singleListener("single"))
		}
	})
	r.Handle("GET "+testdaemon.PodExec, fakeapi.Upgrade(testdaemon.Greeting))
	watched := r.Servers[0].Watch(testdaemon.Pods, nil)
	tunnel, watch := r.AnonymousTunnel("single"), r.Watch(testdaemon.AliceToken)
	single = false
	r.Reload(func(*config.Configuration) {})
	tunnel.Rest() // fails when it stays open
	watch.WantOpen(func() { watched.Send("ADDED", map[string]any{}) })
}

// TestClusterThatIsReplacedEndsItsTunnels gives a cluster another kubeconfig: the
// tunnels to the previous servers get the grace time, those of a client as well
// as anonymous ones.
func TestClusterThatIsReplacedEndsItsTunnels(t *testing.T) {
	t.Parallel()
	second := fakeapi.New(t, fakeapi.Options{UID: "second"})
	r := testdaemon.StartShared(t, 1, func(_ *testdaemon.Shared, cfg *config.Configuration) {
		cfg.Listeners = append(cfg.Listeners, singleListener("single"))
	})
	r.Handle("GET "+testdaemon.PodExec, fakeapi.Upgrade(testdaemon.Greeting))
	tunnels := []*testdaemon.Wire{r.TunnelTo(testdaemon.AliceToken, testdaemon.PodExec, testdaemon.WebSocket), r.AnonymousTunnel("single")}
	r.Reload(func(cfg *config.Configuration) {
		cfg.Grace = 500 * time.Millisecond
		pointAt(&cfg.Clusters[0], second)
	})
	for _, tunnel := range tunnels {
		tunnel.Rest() // fails when it stays open
	}
}
