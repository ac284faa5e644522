//go:build slow

package daemon_test

import (
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"

	"go.uber.org/zap"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/gossip"
	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
	"github.com/kuberelay/kuberelay/internal/testing/plant"
	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
)

// The tests here plant panics where work of a real daemon begins, one place
// after the other. That the test process lives on is half of what they show.
// test/architecture wants such a test for each place; those of other packages
// have what a daemon does not do on request.

// startWhole runs a daemon with every part that a configuration can have.
func startWhole(t *testing.T) *testdaemon.Shared {
	t.Helper()
	key := gossip.NewKey()
	return testdaemon.StartShared(t, 2, func(r *testdaemon.Shared, cfg *config.Configuration) {
		cfg.Admin.ControlSocket = r.Path("control")
		cfg.StateFile = r.Path("state")
		cfg.Clusters[0].Discovery.Mode = config.DiscoverEndpoints
		cfg.Gossip = gossip.Config{BindAddress: "127.0.0.1:0", NodeName: "first", SecretKeyFiles: []string{r.File("key", key)}}
	})
}

// startPeer runs a peer of the daemon until the test ends. The peer confirms no decision, so
// each operation on the control socket then waits two seconds.
func startPeer(t *testing.T, r *testdaemon.Shared) {
	t.Helper()
	peer, err := gossip.New(gossip.Config{
		BindAddress: "127.0.0.1:0", NodeName: "peer", SecretKeyFiles: []string{r.Path("key")}, Peers: []string{r.Daemon.Status().Peers[0].Address},
	}, gossip.Options{})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := peer.Stop(); err != nil {
			t.Error(err)
		}
	})
	if err := peer.Start(t.Context()); err != nil {
		t.Fatal(err)
	}
}

// TestEachPartOfADaemonBeginsAgainAfterAPanic has all that runs by itself panic
// twice: with the second one it has begun again.
func TestEachPartOfADaemonBeginsAgainAfterAPanic(t *testing.T) {
	loops := []string{
		"configuration watch", "kubeconfig watch", "credential watch", "credential files", "discovery of API groups", "discovery of API servers",
		"health checks", "health watcher", "health probe", "reports of circuit breakers",
		"listener", "admin server watch", "control socket", "state file", "files in use",
		"expired clients", "grants on request", "reports of grants on request", "webhook", "users of the system", "issuers", "isolation watch", "watch of what stands still", "report of what stands still",
		"traffic history", "own description", "peers' decisions",
		"gossip notices", "gossip upkeep", "gossip accept", "gossip packets", "gossip search", "gossip reachability", "gossip callback",
	}
	once := []string{"cluster identity", "probe connection", "gossip exchange"}
	planted := make(map[string]*plant.Panic)
	for _, where := range loops {
		planted[where] = plant.Twice(t, where)
	}
	for _, where := range once {
		planted[where] = plant.At(t, where)
	}
	r := startWhole(t)
	startPeer(t, r) // after the daemon, so that the daemon hears of every panic
	for _, p := range planted {
		p.Await()
	}

	for _, path := range []string{testdaemon.Pods, "/version"} {
		if err := r.Get(path, testdaemon.AliceToken); err != nil {
			t.Errorf("%s: %v", path, err)
		}
	}
	testdaemon.AwaitStatus(t, r.Daemon, "all servers and the peer are there, nothing stands still", func(s admin.Status) bool {
		ready := len(s.Stalled) == 0 && sees(1)(s)
		for _, u := range s.Clusters[0].Upstreams {
			ready = ready && u.State == "READY"
		}
		return ready
	})
	r.Servers[1].Down()
	r.AwaitState(1, "DOWN")
	r.Servers[1].Up()
	r.AwaitState(1, "READY")
	r.File("kuberelay.yaml", "# another")
	r.Await("the changed configuration file is loaded", func() bool { return r.Logs.FilterMessage("configuration reloaded").Len() > 0 })

	for where := range planted {
		want := 2
		if slices.Contains(once, where) {
			want = 1
		}
		if got := r.Metric(`kuberelay_panics_total{where="` + where + `"}`); got != want {
			t.Errorf("%s: %d panics counted, want %d", where, got, want)
		}
		wantOneLine(r.Relay, where)
	}
	if body := fetch(r.Relay, "/metrics") + fetch(r.Relay, "/api/v1/status"); strings.Contains(body, plant.Secret) {
		t.Error("what a panic was called with is in the metrics or the status")
	}
	if body := fetch(r.Relay, "/healthz"); body != "ok\n" {
		t.Errorf("/healthz says %s", body)
	}
}

// maxLogLine is what a line about a panic may have.
const maxLogLine = 12 << 10

// wantOneLine wants the log to say once, in a bounded line without what may be a
// secret, where there was a panic, however many there were.
func wantOneLine(r *testdaemon.Relay, where string) {
	r.T.Helper()
	lines := r.Logs.FilterField(zap.String("where", where)).All()
	if len(lines) != 1 {
		r.T.Errorf("%s: %d lines in the log, want one", where, len(lines))
		return
	}
	text := fmt.Sprint(lines[0].Message, lines[0].ContextMap())
	if !strings.Contains(text, "guard.go:") || len(text) > maxLogLine || strings.Contains(text, plant.Secret) {
		r.T.Errorf("%s: the line has no stack, %d bytes, or the secret:\n%s", where, len(text), text)
	}
}

// fetch gets a page of the admin server.
func fetch(r *testdaemon.Relay, path string) string {
	r.T.Helper()
	resp, err := http.Get("http://" + r.Daemon.AdminAddr().String() + path)
	if err != nil {
		r.T.Fatal(err)
	}
	return testdaemon.ReadAll(r.T, resp)
}

// TestAPanicEndsOneRequest plants panics on the way of single requests and
// operations: each ends with an answer or with its connection, none hangs, and
// the next one is served.
func TestAPanicEndsOneRequest(t *testing.T) {
	r := startWhole(t)
	control := admin.NewClient(r.Path("control"))
	t.Cleanup(control.Close)
	first := r.Servers[0].Addr
	ask := testdaemon.Lines("GET " + testdaemon.Pods + " HTTP/1.1\nHost: localhost" + testdaemon.Bearer(testdaemon.AliceToken))
	for _, c := range []struct {
		where string
		do    func(t *testing.T)
	}{
		{"accept", func(t *testing.T) { // the next try takes another connection
			if err := r.Get(testdaemon.Pods, testdaemon.AliceToken); err != nil {
				t.Error(err)
			}
		}},
		{"connection's peer", func(t *testing.T) { r.Connect("proxy").Ended() }},
		{"connection's requests", func(t *testing.T) {
			w := r.Connect("proxy")
			w.Send(ask)
			if rest := w.Rest(); strings.Contains(rest, "fine") {
				t.Errorf("answer %q", rest)
			}
		}},
		{"request", func(t *testing.T) {
			w := r.Connect("proxy")
			w.Send(ask)
			w.Ended()
		}},
		{"request body", func(t *testing.T) {
			w := r.Connect("proxy")
			w.Send(testdaemon.Lines("POST "+testdaemon.Pods+" HTTP/1.1\n"+streamedUpload) + emptyChunks)
			if got := w.Receive("POST"); got.Code < 400 {
				t.Errorf("answer %d", got.Code)
			}
		}},
		{"request body's buffer", func(t *testing.T) { // the body is streamed instead
			body := strings.Repeat("a", 1<<20)
			if got := r.Do("POST", testdaemon.Pods, body, "Authorization", "Bearer "+testdaemon.AliceToken); got.Code != 200 {
				t.Errorf("got %+v, want 200", got)
			}
		}},
		{"watch connection", func(t *testing.T) {
			w := r.Connect("proxy")
			w.Send(testdaemon.Lines("GET " + testdaemon.Pods + "?watch=1 HTTP/1.1\nHost: localhost" + testdaemon.Bearer(testdaemon.CarolToken)))
			w.Receive("GET")
		}},
		{"tunnel from the API server", func(*testing.T) {
			w := r.Connect("proxy")
			w.Send(testdaemon.Lines("GET " + testdaemon.PodExec + " HTTP/1.1\nHost: localhost" + testdaemon.Bearer(testdaemon.AliceToken) + testdaemon.WebSocket))
			w.Rest() // fails if the tunnel stays open
		}},
		{"tunnel from the client", func(*testing.T) {
			w := r.Connect("proxy")
			w.Send(testdaemon.Lines("GET " + testdaemon.PodExec + " HTTP/1.1\nHost: localhost" + testdaemon.Bearer(testdaemon.AliceToken) + testdaemon.WebSocket))
			w.Rest() // fails if the tunnel stays open
		}},
		{"tunnel end", func(t *testing.T) { // is tried again
			w := r.TunnelTo(testdaemon.AliceToken, testdaemon.PodExec, testdaemon.WebSocket)
			w.Echoes()
			r.Revoke("alice")
			w.Rest() // fails if the tunnel stays open
			if err := r.Daemon.Unrevoke("alice"); err != nil {
				t.Error(err)
			}
		}},
		{"request end", func(*testing.T) { leave(r) }},
		{"request cancellation", func(*testing.T) { leave(r) }},
		{"cut of streams", func(t *testing.T) {
			if err := r.Daemon.Drain("test", first, true); err != nil {
				t.Error(err)
			}
			if err := r.Daemon.Drain("test", first, false); err != nil {
				t.Error(err)
			}
		}},
		{"operation of the control socket", func(t *testing.T) {
			if _, err := control.Drain(t.Context(), "test", first); err == nil || errors.Is(err, admin.ErrSilent) || strings.Contains(err.Error(), plant.Secret) {
				t.Errorf("draining ended with %v, want an error that says nothing of the panic's value", err)
			}
		}},
		{"admin request", func(t *testing.T) {
			fresh := admin.NewClient(r.Path("control")) // on a connection that was used before, it would ask again
			defer fresh.Close()
			if _, err := fresh.Status(t.Context()); err == nil || errors.Is(err, admin.ErrSilent) {
				t.Errorf("error %v, want the connection's end", err)
			}
		}},
		{"control socket accept", func(t *testing.T) { operates(r, t) }},
		{"control socket peer", func(t *testing.T) { operates(r, t) }},
		{"admin server accept", func(*testing.T) { fetch(r.Relay, "/healthz") }},
		{"metrics", func(*testing.T) { fetch(r.Relay, "/metrics") }},
		{"gossip metrics", func(*testing.T) { fetch(r.Relay, "/metrics") }},
		{"status", func(*testing.T) { r.Daemon.Status() }}, // has the last answer
		{"retired listener", func(*testing.T) {
			r.Reload(func(cfg *config.Configuration) { cfg.Listeners = cfg.Listeners[:2] })
			r.Reload(func(*config.Configuration) {})
		}},
		{"retired cluster", func(*testing.T) {
			r.Reload(func(cfg *config.Configuration) { pointAt(&cfg.Clusters[1], r.Servers[1]) })
			r.Reload(func(*config.Configuration) {})
		}},
		{"retired credential", func(*testing.T) {
			r.Reload(func(cfg *config.Configuration) { cfg.Credentials[1].TokenFile = r.Path("broker") })
			r.Reload(func(*config.Configuration) {})
		}},
		{"gossip sending", func(t *testing.T) { // last: see startPeer
			startPeer(t, r)
			testdaemon.AwaitStatus(t, r.Daemon, "the peer has joined", sees(1))
			// It is not lifted: until the peer's decisions have arrived, that would leave nothing to send.
			r.Revoke("bob")
		}},
	} {
		t.Run(c.where, func(t *testing.T) {
			if strings.HasPrefix(c.where, "tunnel") {
				r.Handle("GET "+testdaemon.PodExec, fakeapi.Upgrade(testdaemon.Greeting))
			}
			planted := plant.At(t, c.where)
			c.do(t)
			planted.Await()
			if err := r.Get(testdaemon.Pods, testdaemon.AliceToken); err != nil {
				t.Errorf("the next request: %v", err)
			}
			if got := r.Metric(`kuberelay_panics_total{where="` + c.where + `"}`); got != 1 {
				t.Errorf("%d panics counted", got)
			}
			wantOneLine(r.Relay, c.where)
		})
	}
	operates(r, t)
}

// operates shows that operators are served, which may take a second try.
func operates(r *testdaemon.Shared, t *testing.T) {
	t.Helper()
	control := admin.NewClient(r.Path("control"))
	defer control.Close()
	if _, err := control.Drain(t.Context(), "test", r.Servers[0].Addr); err != nil {
		t.Error(err)
	}
	if _, err := control.Undrain(t.Context(), "test", r.Servers[0].Addr); err != nil {
		t.Error(err)
	}
}

// leave has a client leave while an API server works for it: that ends there,
// too.
func leave(r *testdaemon.Shared) {
	r.T.Helper()
	const slow = "POST " + testdaemon.Pods + "/slow"
	r.Handle(slow, fakeapi.Never())
	before := r.Received(slow)
	w := r.Connect("proxy")
	w.Send(testdaemon.Lines(slow+" HTTP/1.1\n"+streamedUpload) + emptyChunks)
	r.Await("it arrives", func() bool { return r.Received(slow) > before })
	_ = w.Conn.Close()
	r.Await("alice has nothing open", func() bool { return r.OpenOf("alice") == 0 })
}

// streamedUpload has the headers of a request that goes upstream over HTTP/1.1, because its length is unknown.
var streamedUpload = "Host: localhost\nTransfer-Encoding: chunked" + testdaemon.Bearer(testdaemon.AliceToken)

const emptyChunks = "0\r\n\r\n"

func TestADaemonStopsDespitePanics(t *testing.T) {
	r := startWhole(t)
	startPeer(t, r)
	planted := plant.At(t, "listener end")
	testdaemon.Stop(t, r.Daemon)
	planted.Await()
}
