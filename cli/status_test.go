package cli

import (
	"context"
	"encoding/json"
	"net"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/cli/internal/control"
	"github.com/kuberelay/kuberelay/internal/testing/faultystatus"
)

var now = time.Date(2026, 1, 2, 12, 0, 0, 0, time.UTC)

func TestStatusExitCodes(t *testing.T) {
	down := faultystatus.Full(now)
	down.Clusters[1] = admin.ClusterStatus{Name: "dev", Reason: "no API server is usable"}
	refused := faultystatus.Full(now)
	earlier := time.Now().Add(-10 * time.Hour)
	refused.Config.LastReload = &admin.ReloadStatus{At: earlier}
	recorded, gap, blocked, hung := faultystatus.Full(now), faultystatus.Full(now), faultystatus.Full(now), faultystatus.Full(now)
	hung.Stalled = []admin.StallStatus{{What: "health checks of cluster prod", Part: "10.0.0.11:6443", Since: earlier}}
	recorded.Audit = &admin.AuditStatus{Blocks: true}
	gap.Audit = &admin.AuditStatus{Error: "no space left on device"}
	blocked.Audit = &admin.AuditStatus{Blocks: true, Error: "no space left on device"}
	closed, unsaved := faultystatus.Full(now), faultystatus.Full(now)
	unsaved.Files = []admin.FileStatus{{What: "state file", Path: "/s", Error: "read-only file system"}}
	closed.Audit = &admin.AuditStatus{Blocks: true, BlocksReads: true, Error: "no space left on device"}
	for _, tc := range []struct {
		name   string
		status admin.Status
		code   int
		stderr string
	}{
		{"all is well", faultystatus.Full(now), 0, ""},
		{"a cluster is not ready", down, 3, "error: degraded: cluster dev is not ready: no API server is usable\n"},
		{"a reload was refused", refused, 3, "error: degraded: the last reload was refused 10h ago, so the previous configuration stays in effect\n"},
		{"a part stands still", hung, 3, "error: degraded: a part of the process is stuck, so its status may be out of date: health checks of cluster prod (10.0.0.11:6443) has not moved for 10h\n"},
		{"audit events are written", recorded, 0, ""},
		{"audit events are lost", gap, 0, ""},
		{"audit events cannot be written, and nothing changes", blocked, 3, "error: degraded: audit events cannot be written, and requests that change something are refused: no space left on device\n"},
		{"audit events cannot be written, and nothing is read", closed, 3, "error: degraded: audit events cannot be written, and all requests are refused: no space left on device\n"},
		{"decisions cannot be saved", unsaved, 3, "error: degraded: the state file /s cannot be used: read-only file system\n"},
	} {
		t.Run(tc.name, func(t *testing.T) {
			o := newOperated(t, tc.status, nil)
			r := o.execute(t, "status")
			if r.code != tc.code || r.stderr != tc.stderr || !strings.Contains(r.stdout, "10.0.0.11:6443   READY") {
				t.Errorf("%+v, want %d and %q, and the table", r, tc.code, tc.stderr)
			}
			r = o.execute(t, "status", "-o", "json")
			var got admin.Status
			if err := json.Unmarshal([]byte(r.stdout), &got); err != nil || r.code != tc.code || got.Clients[0].Name != "alice" {
				t.Errorf("json: %+v, %v, want %d and the document", r, err, tc.code)
			}
		})
	}
}

func TestStatusGivesALongReasonOnce(t *testing.T) {
	const reason = "certificate kube-apiserver, issued by kubernetes, is not signed by the cluster's CA: is it a server of this cluster?"
	s := admin.Status{Clusters: []admin.ClusterStatus{{Name: "prod", Reason: "a, b are MISCONFIGURED (" + reason + ")"}}}
	for _, id := range []string{"a", "b"} {
		s.Clusters[0].Upstreams = append(s.Clusters[0].Upstreams, admin.UpstreamStatus{ID: id, State: "MISCONFIGURED", Cause: "certificate-ca", Reason: reason})
		s.Events = append(s.Events, admin.Event{Upstream: id, Text: "MISCONFIGURED: " + reason})
	}
	o := newOperated(t, s, nil)
	both, err := os.Create(filepath.Join(t.TempDir(), "output"))
	if err != nil {
		t.Fatal(err)
	}
	defer both.Close()
	code := Run([]string{"kuberelay", "status", "--control-socket", o.socket}, both, both)
	if got := read(t, both.Name()); code != control.ExitDegraded || strings.Count(got, reason) != 1 ||
		!strings.Contains(got, "→ check the kubeconfig's") || strings.Contains(got, "network") {
		t.Errorf("exit code %d, want the reason once, and advice about the kubeconfig:\n%s", code, got)
	}
	if r := o.execute(t, "status"); strings.Count(r.stdout, reason) != 1 || strings.Count(r.stderr, reason) != 1 {
		t.Errorf("%+v, want the reason once in each of two separate outputs", r)
	}
}

func TestStatusOfAnAdminAddress(t *testing.T) {
	server, err := admin.New(admin.Config{Address: "127.0.0.1:0"}, admin.Options{
		Status: func() admin.Status { return faultystatus.Full(now) }, Ready: func() error { return nil }, Registry: admin.NewMetrics(admin.Build{}).Registry(),
	})
	if err != nil {
		t.Fatal(err)
	}
	if err := server.Start(t.Context()); err != nil {
		t.Fatal(err)
	}
	address := server.Addr().String()
	file := filepath.Join(t.TempDir(), "config.yaml")
	if err := os.WriteFile(file, []byte(`admin: {address: "`+strings.TrimPrefix(address, "127.0.0.1")+`"}`), 0o600); err != nil {
		t.Fatal(err)
	}
	for flag, value := range map[string]string{"--admin": address, "--admin-address": address, "--config": file} {
		if r := run(t, "kuberelay", "status", flag, value); r.code != 0 || !strings.Contains(r.stdout, "alice") {
			t.Errorf("%s: %+v, want the table", flag, r)
		}
	}
	if err := server.Shutdown(context.Background()); err != nil {
		t.Fatal(err)
	}
	if r := run(t, "kuberelay", "status", "--admin", address); r != (result{4, "", "error: kuberelay is not running: nothing responds on " + address + "\n"}) {
		t.Errorf("%+v, want exit code 4", r)
	}
}

// TestStatusOfAStoppedProcess has the kernel take the connection, and nobody else.
func TestStatusOfAStoppedProcess(t *testing.T) {
	t.Parallel()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	address := l.Addr().String()
	want := result{4, "", "error: kuberelay does not respond on " + address + ": the process hangs or is stopped; restart it, unless a watchdog does\n"}
	if r := runProcess(t, "status", "--admin", address); r != want {
		t.Errorf("%+v, want %+v", r, want)
	}
}

func TestWatchEndsWithASignal(t *testing.T) {
	o := newOperated(t, faultystatus.Full(now), nil)
	cmd := programCommand(t, "kuberelay", "status", "--watch", "--control-socket", o.socket)
	var out watched
	cmd.Stdout, cmd.Stderr = &out, &out
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	out.await(t, "started")
	if err := cmd.Process.Signal(syscall.SIGINT); err != nil {
		t.Fatal(err)
	}
	if code := exitCodeOf(t, cmd.Wait()); code != 0 {
		t.Errorf("exit code %d, want 0; output:\n%s", code, out.String())
	}
	if strings.Contains(out.String(), "\x1b") {
		t.Error("what is no terminal was cleared")
	}
}
