package cli

import (
	"context"
	"errors"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/internal/testing/fakemanager"
)

// stub is a daemon of which only what the service manager hears matters.
type stub struct {
	status    admin.Status
	addresses map[string]net.Addr
	stalled   error
}

func (s stub) Moving() error { return s.stalled }

func (s stub) Status() admin.Status { return s.status }

func (s stub) Addr(listener string) net.Addr { return s.addresses[listener] }

func upstreams(states ...string) (us []admin.UpstreamStatus) {
	for _, s := range states {
		us = append(us, admin.UpstreamStatus{State: s})
	}
	return us
}

func TestSentenceForTheServiceManager(t *testing.T) {
	prod := admin.ClusterStatus{Upstreams: upstreams("READY", "DOWN", "READY")}
	refused := &admin.ConfigStatus{LastReload: &admin.ReloadStatus{Error: "line 1\nline 2"}}
	for want, s := range map[string]admin.Status{
		"0/0 API servers ready":               {},
		"2/3 API servers ready":               {Clusters: []admin.ClusterStatus{prod}},
		"3/4 API servers ready in 2 clusters": {Clusters: []admin.ClusterStatus{prod, {Upstreams: upstreams("READY")}}},
		"2/3 API servers ready, 1/2 peers":    {Clusters: []admin.ClusterStatus{prod}, Peers: []admin.PeerStatus{{Self: true, State: admin.PeerAlive}, {State: admin.PeerAlive}, {State: admin.PeerDead}}},
		"2/3 API servers ready; the last reload was refused, see kuberelay status": {Clusters: []admin.ClusterStatus{prod}, Config: refused},
	} {
		if got := (liveness{stub{status: s}}).summary(); got != want {
			t.Errorf("%q, want %q", got, want)
		}
	}
}

func TestAStallStarvesTheWatchdog(t *testing.T) {
	alive := httptest.NewServer(http.NotFoundHandler())
	defer alive.Close()
	s := stub{
		status: admin.Status{Listeners: []admin.ListenerStatus{{Name: "alive"}}}, addresses: map[string]net.Addr{"alive": alive.Listener.Addr()},
		stalled: errors.New("gossip has not moved since noon"),
	}
	if err := (liveness{s}).check(t.Context()); err == nil || err.Error() != "gossip has not moved since noon" {
		t.Errorf("%v", err)
	}
	if got, want := (liveness{s}).summary(), "Stalled: gossip has not moved since noon"; got != want {
		t.Errorf("%q, want %q", got, want)
	}
}

// TestALogOfAHangHasTheStacksOnce has the daemon write those of a part that stands
// still, and nobody else.
func TestALogOfAHangHasTheStacksOnce(t *testing.T) {
	core, logs := observer.New(zap.InfoLevel)
	m := serviceManager{log: zap.New(core)}
	m.hangs(&stalledError{errors.New("gossip has not moved since noon")})
	m.hangs(nil)
	if n := logs.FilterFieldKey("goroutines").Len(); n != 0 || logs.Len() != 2 {
		t.Errorf("%d dumps, want none: %v", n, logs.All())
	}
	m.hangs(errors.New("no response in time"))
	m.hangs(nil)
	if all := logs.FilterFieldKey("goroutines").All(); len(all) != 1 || !strings.Contains(all[0].ContextMap()["goroutines"].(string), "TestALogOfAHang") {
		t.Errorf("want the stacks once: %v", all)
	}
}

// TestAHangThatIsOnRecordAborts has a process end by the watchdog's signal.
func TestAHangThatIsOnRecordAborts(t *testing.T) {
	if os.Getenv("KUBERELAY_TEST_ABORT") != "" {
		abortQuietly()
		if err := syscall.Kill(os.Getpid(), syscall.SIGABRT); err != nil {
			t.Fatal(err)
		}
		select {}
	}
	cmd := exec.Command(os.Args[0], "-test.run=^TestAHangThatIsOnRecordAborts$")
	cmd.Env = append(os.Environ(), "KUBERELAY_TEST_ABORT=1")
	out, err := cmd.CombinedOutput()
	if code := exitCodeOf(t, err); code != 128+int(syscall.SIGABRT) || strings.Contains(string(out), "goroutine ") {
		t.Errorf("exit code %d, and it says\n%s", code, out)
	}
}

func TestOneListenerThatAnswersIsAPulse(t *testing.T) {
	alive := httptest.NewServer(http.NotFoundHandler())
	defer alive.Close()
	hung, err := net.Listen("tcp", "127.0.0.1:0") // its queue accepts, nobody else does
	if err != nil {
		t.Fatal(err)
	}
	defer hung.Close()
	known := map[string]net.Addr{"alive": alive.Listener.Addr(), "hung": hung.Addr(), "gone": nil}
	for _, c := range []struct {
		name      string
		listeners []string
		want      string
	}{
		{"all hang", []string{"hung"}, "no response in time"},
		{"one answers", []string{"hung", "alive"}, ""},
		{"a reload took one away", []string{"gone"}, "listener gone is gone"},
		{"a reload took one of two away", []string{"gone", "alive"}, ""},
	} {
		var s stub
		s.addresses = known
		for _, name := range c.listeners {
			s.status.Listeners = append(s.status.Listeners, admin.ListenerStatus{Name: name})
		}
		limit := time.Second
		if c.want == "" {
			limit = time.Minute // reached only on failure
		}
		var err error
		for connected := false; !connected && limit <= time.Minute; limit *= 2 { // a busy machine may need longer
			ctx, cancel := context.WithTimeout(t.Context(), limit)
			err = liveness{s}.check(ctx)
			cancel()
			failed, _ := errors.AsType[*net.OpError](err)
			connected = failed == nil || failed.Op != "dial"
		}
		if (err == nil) != (c.want == "") || err != nil && !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: %v, want an error with %q", c.name, err, c.want)
		}
	}
}

// messages receives what a process tells its service manager: the first line of
// each message.
func messages(t *testing.T) (socket string, next func() string) {
	manager := fakemanager.Listen(t)
	return manager.Socket, func() string {
		t.Helper()
		first, _, _ := strings.Cut(manager.Next(), "\n")
		return first
	}
}

func TestServeTellsTheServiceManager(t *testing.T) {
	directory := t.TempDir()
	config := filepath.Join(directory, "config.yaml")
	for path, content := range map[string]string{
		config: strings.ReplaceAll(strings.Replace(checkedConfig, "127.0.0.1:8001", "127.0.0.1:0", 1), "DIR", directory),
		// Nobody answers there: clusters are no reason not to be ready.
		directory + "/kubeconfig": strings.Replace(checkedKubeconfig, "10.0.0.1:6443", "127.0.0.1:1", 1),
		directory + "/token":      "secret",
	} {
		if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	socket, next := messages(t)
	cmd := command(t, "kuberelay", "serve", "--config="+config)
	cmd.Env = append(cmd.Env, "NOTIFY_SOCKET="+socket, "WATCHDOG_USEC=600000")
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	const feed = "WATCHDOG=1"
	other := func() string {
		for {
			if m := next(); m != feed {
				return m
			}
		}
	}
	got := []string{other(), other()}
	for next() != feed { // and what is told of the cluster
	}
	for _, step := range []struct {
		signal syscall.Signal
		hear   int
	}{{syscall.SIGHUP, 2}, {syscall.SIGTERM, 2}} {
		if err := cmd.Process.Signal(step.signal); err != nil {
			t.Fatal(err)
		}
		for range step.hear {
			got = append(got, other())
		}
	}
	if err := cmd.Wait(); err != nil {
		t.Error(err)
	}
	audit, err := os.ReadFile(directory + "/audit.log")
	if err != nil || strings.Count(string(audit), "\n") != 2 ||
		!strings.Contains(string(audit), `"cause":"start"`) || !strings.Contains(string(audit), `"verb":"reload"`) {
		t.Errorf("the audit log (%v), want the start and the reload alone, and none of the watchdog's requests:\n%s", err, audit)
	}
	want := []string{"READY=1", "STATUS=0/1 API servers ready", "RELOADING=1", "READY=1", "STOPPING=1", "STATUS=Stopping: requests in flight have 10s to end"}
	if !slices.Equal(got, want) {
		t.Errorf("heard %q, want %q", got, want)
	}
}

func TestServeLeavesTheReasonOfItsEnd(t *testing.T) {
	socket, next := messages(t)
	cmd := command(t, "kuberelay", "serve", "--config=/no/such/file")
	cmd.Env = append(cmd.Env, "NOTIFY_SOCKET="+socket)
	if got := execute(t, cmd); got.code != exitFailure {
		t.Errorf("exit code %d, want %d", got.code, exitFailure)
	}
	if got, want := next(), "STATUS=error: /no/such/file: cannot be read: no such file or directory; kuberelay init writes a first configuration"; got != want {
		t.Errorf("heard %q, want %q", got, want)
	}
	var m serviceManager // without one
	m.died(errors.New("x"))
}
