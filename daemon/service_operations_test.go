//go:build slow

package daemon_test

import (
	"context"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/auth/limit"
	"github.com/kuberelay/kuberelay/config"
	protocol "github.com/kuberelay/kuberelay/internal/hosts"
	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
	"github.com/kuberelay/kuberelay/internal/testing/testdaemon"
)

// operated starts a host with a control socket, and returns that socket's client.
func (s *service) operated(b *bastion) *admin.Client {
	dir, err := os.MkdirTemp("", "kr") // the test's own directory is too long for a socket
	if err != nil {
		s.t.Fatal(err)
	}
	s.t.Cleanup(func() { os.RemoveAll(dir) })
	b.config.Admin.ControlSocket = filepath.Join(dir, "control.sock")
	s.start(b)
	client := admin.NewClient(b.config.Admin.ControlSocket)
	s.t.Cleanup(client.Close)
	return client
}

func TestAProxyLeavesARemovedHostWithItsWatches(t *testing.T) {
	t.Parallel()
	s := newService(t)
	a, b := s.host("a"), s.plan("b", 1)
	p := s.proxy(s.laptop(a))
	next, _ := s.watchWidgets(p)
	next("at-a")
	operator := s.operated(b)
	awaitHosts(p, a, b)
	b.Await("b knows a's URL", func() bool { return strings.Contains(b.ask(protocol.Path).Body, a.id) })

	if done, err := operator.RemoveHost(t.Context(), "a"); err != nil || !done.Running || len(done.Hosts.Silent) > 0 {
		t.Fatalf("%+v, %v", done, err)
	}
	awaitHosts(p, b)
	b.Await("the watch has moved", func() bool { open, _ := b.replicas[0].Watchers(); return open == 1 })
	next("at-b")
	a.Await("a is not ready", func() bool { return a.Daemon.Ready() != nil })

	if _, err := operator.RestoreHost(t.Context(), "a"); err != nil {
		t.Fatal(err)
	}
	awaitHosts(p, a, b)
}

func TestAHostThatWasAddedSinceTheLastReloadCanBeRemoved(t *testing.T) {
	t.Parallel()
	s := newService(t)
	a := s.plan("a", 1)
	a.config.Host = &config.Host{Path: filepath.Join(t.TempDir(), "host.yaml")}
	operator := s.operated(a)
	if err := os.WriteFile(a.config.Host.Path, []byte("{name: a, address: 127.0.0.1, peers: [{name: b.example.org, address: 127.0.0.2}]}"), 0o600); err != nil {
		t.Fatal(err)
	}
	if _, err := operator.RemoveHost(t.Context(), "b.example.org"); err != nil {
		t.Fatal(err)
	}
	if got := a.Daemon.Status().RemovedHosts; len(got) != 1 || got[0].Name != "b.example.org" || len(got[0].URLs) == 0 {
		t.Errorf("the removed hosts are %+v", got)
	}
}

func TestAHostWhoseCredentialIsRefusedIsLeftUntilItIsAcceptedAgain(t *testing.T) {
	t.Parallel()
	s := newService(t)
	a, b := s.isolated("a", 1), s.isolated("b", 1)
	p := s.proxy(s.laptop(a, b))
	awaitHosts(p, a, b)
	used, spare := inUse(p, a, b)
	var accepted atomic.Bool
	for _, path := range []string{testdaemon.Pods + "/p", "/api"} {
		used.Handle(path, http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			if !accepted.Load() {
				fakeapi.Status(http.StatusUnauthorized, "Unauthorized", "Unauthorized", 0).ServeHTTP(w, r)
			}
		}))
	}
	before := spare.Received("POST " + testdaemon.Pods + "/p")
	if served(p, http.MethodPost); spare.Received("POST "+testdaemon.Pods+"/p") != before+1 {
		t.Error("the first write has not gone to the other host")
	}
	awaitHost(p, used, "DEGRADED", "refuses the credential")
	if err, status := used.Daemon.Ready(), used.Daemon.Status().Credentials[0]; err == nil || !status.Refused || status.Cause != "credential-refused" {
		t.Errorf("ready: %v; status %+v", err, status)
	}
	used.Await("the log says so", func() bool { return used.Logs.FilterMessage("this host is not ready").Len() > 0 })
	accepted.Store(true)
	awaitHosts(p, a, b)
	used.Await("the log says so", func() bool { return used.Logs.FilterMessage("this host is ready").Len() > 0 })
}

func TestAWatchThatIsOpenedAgainCountsOnce(t *testing.T) {
	t.Parallel()
	s := newService(t)
	limited := func(name string) *bastion {
		h := s.plan(name, 1)
		h.config.Clients[0].Limits = limit.Config{MaxWatches: 1}
		return s.start(h)
	}
	a, b := limited("a"), limited("b")
	testdaemon.AwaitStatus(t, b.Daemon, "b sees a", sees(1))
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	// The client never closes a watch, which is how a broken network looks to a host.
	open := func(h *bastion, attempt uint64) bool {
		r, _ := http.NewRequestWithContext(ctx, http.MethodGet, h.URL+widgets+"?watch=1&resourceVersion=100", nil)
		r.Header.Set("Authorization", "Bearer "+testdaemon.AliceToken)
		r.Header.Set(protocol.AttemptHeader, protocol.Attempt{FailsOver: true, Stream: protocol.Stream{ID: 7, Attempt: attempt}}.String())
		resp, err := h.Client.Do(r)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { resp.Body.Close() })
		return resp.StatusCode == http.StatusOK
	}
	watches := func(h *bastion) int64 { return h.Daemon.Status().Clients[0].Watches }
	if !open(a, 0) || !open(b, 1) {
		t.Fatal("a watch is refused")
	}
	a.Await("the first host ends the old watch", func() bool { return watches(a) == 0 })
	if open(b, 2) {
		t.Fatal("the limit does not hold")
	}
	b.Await("the same host ends the old watch", func() bool { return watches(b) == 0 })
}

func TestAPeerThatCannotSaveADecisionSaysSo(t *testing.T) {
	t.Parallel()
	s := newService(t)
	a := s.plan("a", 1)
	operator := s.operated(a)
	b := s.plan("b", 1)
	if err := os.Symlink("nowhere", filepath.Join(s.dir, "missing")); err != nil { // the cache would create the directory
		t.Fatal(err)
	}
	b.config.StateFile = filepath.Join(s.dir, "missing", "state.json")
	s.start(b)
	testdaemon.AwaitStatus(t, a.Daemon, "a sees b", sees(1))
	var done admin.Revoked
	a.Await("b's receipt", func() bool {
		done, _ = operator.Revoke(t.Context(), "alice", 0, "")
		return done.Hosts != nil && len(done.Hosts.Applied) == 2
	})
	if got := done.Hosts.Applied; got[0].Unsaved || !got[1].Unsaved {
		t.Errorf("%+v, want only b to have not saved it", got)
	}
}
