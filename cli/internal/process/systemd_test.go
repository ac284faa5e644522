package process

import (
	"context"
	"errors"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"github.com/kuberelay/kuberelay/admin"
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
	m := ServiceManager{Log: zap.New(core)}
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

func TestARefusalOfAPassthroughListenerDoesNotStarveTheWatchdog(t *testing.T) {
	refusing := &net.UnixAddr{Net: "unix", Name: filepath.Join(t.TempDir(), "none")}
	for mode, alive := range map[string]bool{"shared": false, "passthrough": true, "connect": true} {
		s := stub{
			status:    admin.Status{Listeners: []admin.ListenerStatus{{Name: "only", Mode: mode}}},
			addresses: map[string]net.Addr{"only": refusing},
		}
		if err := (liveness{s}).check(t.Context()); (err == nil) != alive {
			t.Errorf("with mode %s, the check returns %v", mode, err)
		}
	}
}

func TestAPassthroughListenerDoesNotHideThatNoListenerResponds(t *testing.T) {
	refusing := &net.UnixAddr{Net: "unix", Name: filepath.Join(t.TempDir(), "none")}
	s := stub{
		status:    admin.Status{Listeners: []admin.ListenerStatus{{Name: "nodes", Mode: "passthrough"}, {Name: "people", Mode: "shared"}}},
		addresses: map[string]net.Addr{"nodes": refusing, "people": refusing},
	}
	if err := (liveness{s}).check(t.Context()); err == nil {
		t.Error("the check passes")
	}
}
