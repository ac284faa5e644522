package e2e

import (
	"bufio"
	"encoding/json"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/test/lab"
)

// TestServeUnixSocket kills the daemon, which leaves its sockets behind, and
// starts another one with the same paths; then a third, which must not take
// them over.
func TestServeUnixSocket(t *testing.T) {
	alice := people(t, "alice")[0]
	s := startServe(t, setup{clients: []string{alice.client("reader")}})
	check(t, s.cmd.Process.Kill())
	_ = s.process.Wait()
	if _, err := os.Lstat(s.socket); err != nil {
		t.Fatalf("no stale socket: %v", err)
	}
	if r := s.operate("status"); r.code != 4 || !strings.Contains(r.stderr, "admin.sock") {
		t.Errorf("status of a daemon that is dead: %+v, want exit code 4", r)
	}
	s.start(t)
	works := func() {
		t.Helper()
		s.byUser(alice).mustKubectl("", "get", "--raw", "/version")
	}
	works()

	thief := filepath.Join(s.dir, "thief.yaml")
	text := strings.ReplaceAll(s.text(), filepath.Join(s.dir, "admin.sock"), filepath.Join(s.dir, "thief.sock"))
	check(t, os.WriteFile(thief, []byte(text), 0o600))
	before, err := os.Stat(s.socket)
	check(t, err)
	r := runKuberelay(t, "serve", "--config="+thief)
	if r.code != 1 || !strings.Contains(r.stderr, s.socket) || !strings.Contains(r.stderr, "another process listens on it") {
		t.Errorf("a second daemon at the same socket: %+v, want exit code 1 and the reason", r)
	}
	if after, err := os.Stat(s.socket); err != nil || !os.SameFile(before, after) {
		t.Errorf("the socket is another one now: %v", err)
	}
	works()
	if r := s.operate("status"); r.code != 0 {
		t.Errorf("status: %+v", r)
	}
}

// TestServeKill kills one of three servers under a mixed load of two clients.
func TestServeKill(t *testing.T) {
	restored(t)
	all := people(t, "alice", "bob")
	s := startServe(t, setup{clients: []string{all[0].client("all"), all[1].client("all")}})
	victim := s.byToken(all[1]).bound()
	ofBob, finishBob := startLoad(t, s.byToken(all[1]), loadRate/2)
	ofAlice, finishAlice := startLoadIn(t, ofBob.namespace, s.byToken(all[0]), loadRate/2)
	check(t, victim.Kill())
	struck := time.Now()
	s.awaitState(victim.Address(), "DOWN", 10*time.Second)
	finishAlice()
	finishBob()
	for _, l := range []*load{ofAlice, ofBob} {
		l.struck = struck
		l.checkReads(t)
		l.checkCreates(t)
	}
}

// daemonStatus contains the fields of `kuberelay status -o json` that the tests
// check.
type daemonStatus struct {
	Clusters []struct {
		Name      string
		Upstreams []struct {
			ID       string
			Draining bool
		}
	}
	Clients []struct {
		Name     string
		Watches  int
		Revoked  bool
		LastSeen time.Time
	}
}

func (s *served) status() (d daemonStatus) {
	s.t.Helper()
	check(s.t, json.Unmarshal([]byte(s.must("status", "-o=json")), &d))
	return d
}

// draining returns the IDs of the drained servers.
func (d daemonStatus) draining() (ids []string) {
	for _, c := range d.Clusters {
		for _, u := range c.Upstreams {
			if u.Draining {
				ids = append(ids, u.ID)
			}
		}
	}
	return ids
}

// TestServeDrain drains one server after another, and undrains them again.
func TestServeDrain(t *testing.T) {
	all := people(t, "alice", "bob")
	s := startServe(t, setup{clients: []string{all[0].client("all"), all[1].client("all")}})
	asBob := s.byToken(all[1])
	records := s.record()

	// usedBy sends requests of both clients and returns the servers that
	// received them.
	usedBy := func() map[string]int {
		t.Helper()
		used := map[string]int{}
		for i := range 40 {
			code, header, body, err := s.byToken(all[i%2]).request("GET", "/api/v1/namespaces/default/pods", "")
			if err != nil || code != 200 {
				t.Fatalf("HTTP %d %v %s", code, err, body)
			}
			used[records.own(header.Get("Audit-Id")).Annotations["kuberelay/upstream"]]++
		}
		return used
	}
	const watched = "/api/v1/namespaces/default/configmaps?watch=true&resourceVersion=0"
	watch := asBob.openWatch(watched)
	defer watch.Body.Close()
	victim := records.serverOf(watch)
	if used := usedBy(); used[victim.Address()] == 0 && longRun { // on a busy machine, bob may have moved
		t.Fatalf("requests went to %v, and not to %s, which has bob's watch", used, victim.Address())
	}
	cause := time.Now()
	if out := s.must("drain", "lab", victim.Address()); !strings.Contains(out, victim.Address()+" of cluster lab is draining") {
		t.Errorf("drain says %q", out)
	}
	s.await("the watch leaves the drained server", waitLimit, func(all map[string]upstream) bool { return all[victim.Address()].Streams == 0 })
	measured(t, "the watch had left the drained server", time.Since(cause), time.Second)
	const moved = "created-after-the-drain"
	check(t, cluster.Create(t.Context(), "/api/v1/namespaces/default/configmaps", map[string]any{"metadata": map[string]any{"name": moved}}))
	for events := bufio.NewScanner(watch.Body); ; {
		if !events.Scan() {
			t.Fatalf("the watch ended with the drain: %v", events.Err())
		}
		if strings.Contains(events.Text(), moved) {
			break
		}
	}
	anew := asBob.openWatch(watched)
	defer anew.Body.Close()
	if records.serverOf(anew) == victim {
		t.Errorf("the new watch is at %s, which is drained", victim.Address())
	}
	if used := usedBy(); used[victim.Address()] != 0 {
		t.Errorf("requests went to %v, %s among them, which is drained", used, victim.Address())
	}
	if got := s.status().draining(); len(got) != 1 || got[0] != victim.Address() {
		t.Errorf("status says that %v are draining, want %s", got, victim.Address())
	}
	if r := s.operate("status"); r.code != 0 || !strings.Contains(r.stdout, ",DRAINING") {
		t.Errorf("status with a server drained: %+v, want exit code 0, and to see it", r)
	}

	// Drain the others instead: all requests must go to the undrained one.
	s.must("undrain", "lab", victim.Address())
	for _, server := range cluster.Servers {
		if server != victim {
			s.must("drain", "lab", server.Address())
		}
	}
	if used := usedBy(); len(used) != 1 || used[victim.Address()] != 40 {
		t.Errorf("requests went to %v, want all at %s", used, victim.Address())
	}
	for _, server := range cluster.Servers {
		s.must("undrain", "lab", server.Address())
	}
	if got := s.status().draining(); got != nil {
		t.Errorf("status says that %v are draining, want none", got)
	}
}

// serverOf returns the API server whose audit log contains the request.
func (r *records) serverOf(resp *http.Response) *lab.Server {
	r.t.Helper()
	e := r.server(resp.Header.Get("Audit-Id"))
	for _, s := range cluster.Servers {
		if s.AuditLogFile() == e.File {
			return s
		}
	}
	r.t.Fatalf("%s is no API server's audit log", e.File)
	return nil
}

// TestServeOperatorsCommands compares the exit codes with the documentation.
func TestServeOperatorsCommands(t *testing.T) {
	alice := people(t, "alice")[0]
	s := startServe(t, setup{clients: []string{alice.client("reader")}})
	id := cluster.Servers[0].Address()
	for _, c := range []struct {
		args []string
		code int
		want string
	}{
		{[]string{"check"}, 0, ""},
		{[]string{"status"}, 0, id},
		{[]string{"drain", "lab", "10.0.0.1:6443"}, 1, `there is no upstream "10.0.0.1:6443" in cluster lab; there `},
		{[]string{"drain", "lba", id}, 1, `there is no cluster "lba"; there is lab`},
		{[]string{"drain", "lab"}, 2, "UPSTREAM is missing"},
		{[]string{"drain", "lab", id}, 0, "is draining"},
		{[]string{"undrain", "lab", id}, 0, "is used again"},
		{[]string{"undrain", "lab", id}, 0, "was not draining"},
		{[]string{"revoke", "mallory"}, 1, `there is no client "mallory"; there is alice`},
		{[]string{"revoke"}, 2, "CLIENT is missing"},
		{[]string{"revoke", "alice", "--for=1h"}, 0, "Client alice is refused until"},
		{[]string{"status"}, 0, " left"},
		{[]string{"revoke", "alice", "--lift"}, 0, "has access again"},
		{[]string{"reload"}, 0, "nothing changed"},
	} {
		if r := s.operate(c.args...); r.code != c.code || !strings.Contains(r.stdout+r.stderr, c.want) {
			t.Errorf("kuberelay %s: %+v, want exit code %d and %q", strings.Join(c.args, " "), r, c.code, c.want)
		}
	}
	if r := runKuberelay(t, "status", "--admin="+strings.TrimPrefix(s.Admin, "http://")); r.code != 0 || !strings.Contains(r.stdout, id) {
		t.Errorf("status by the admin address: %+v", r)
	}
	if r := runKuberelay(t, "status", "--control-socket="+filepath.Join(s.dir, "none.sock")); r.code != 4 {
		t.Errorf("status of nobody: %+v, want exit code 4", r)
	}

	// Operators' decisions survive a restart.
	s.must("revoke", "alice")
	s.must("drain", "lab", id)
	check(t, s.cmd.Process.Signal(syscall.SIGTERM))
	if err := s.process.Wait(); err != nil {
		t.Errorf("SIGTERM: %v", err)
	}
	s.start(t)
	if code, _, body, err := s.byToken(alice).request("GET", "/version", ""); err != nil || code != 401 {
		t.Errorf("alice after the restart: HTTP %d %v %s, want 401", code, err, body)
	}
	if got := s.status().draining(); len(got) != 1 || got[0] != id {
		t.Errorf("%v are draining after the restart, want %s", got, id)
	}
}
