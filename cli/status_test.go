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

// full is a status with something of everything.
func full() admin.Status {
	ago := func(d time.Duration) time.Time { return now.Add(-d) }
	return admin.Status{
		Version: "v1.2.3", UptimeSeconds: 3 * 3600,
		Clusters: []admin.ClusterStatus{
			{Name: "prod", Ready: true, Policy: "sticky", Upstreams: []admin.UpstreamStatus{
				{ID: "10.0.0.11:6443", State: "READY", Since: ago(3 * time.Hour), Breaker: "closed", InFlight: 3, Streams: 2, Clients: 4, Requests: 600, Latency: []float64{900, 12.4, 0}},
				{ID: "10.0.0.12:6443", State: "DOWN", Since: ago(5 * time.Second), Breaker: "open", Reason: "connection\nrefused\x1b[31m", Draining: true},
			}},
			{Name: "dev", Ready: true},
		},
		Listeners: []admin.ListenerStatus{
			{Name: "team", Address: "127.0.0.1:8443", Mode: "shared", Cluster: "prod", TLS: true, Identify: []string{"bearer", "oidc"}},
			{Name: "me", Address: "127.0.0.1:8002", Mode: "single", Cluster: "prod"},
		},
		Config: &admin.ConfigStatus{File: "/etc/kuberelay/config.yaml", Hash: "abd", LoadedAt: ago(2 * time.Hour), LastReload: &admin.ReloadStatus{OK: true, At: ago(2 * time.Hour)}},
		Clients: []admin.ClientStatus{
			{Name: "alice", InFlight: 1, Watches: 2, Requests: 4711, LastSeen: ago(time.Second)},
			{Name: "bob", Revoked: true},
			{Name: "carol", Revoked: true, RevokedUntil: now.Add(24 * time.Hour), Requests: 1, LastSeen: ago(time.Hour)},
			{Name: "dave"},
		},
		ClientsTotal: 2000,
		Credentials: []admin.CredentialStatus{
			{Name: "broker", ExpiresAt: now.Add(10 * time.Minute)},
			{Name: "eks", ExpiresAt: ago(time.Minute), Error: "exec plugin: exit code 1", Cause: "credential-not-renewed"},
			{Name: "static"},
		},
		Node: "bastion-1",
		Peers: []admin.PeerStatus{
			{Name: "bastion-1", Self: true, State: "alive", UDP: "ok"},
			{Name: "bastion-2", State: "alive", LastHeard: ago(time.Second), Version: "v1.2.3", ConfigHash: "abc", UDP: "blocked"},
			{Name: "bastion-3", State: "dead", LastHeard: ago(10 * time.Minute), UDP: "unknown"},
		},
		Events: []admin.Event{
			{At: ago(5 * time.Second), Kind: "state", Cluster: "prod", Upstream: "10.0.0.12:6443", Text: "DOWN, was READY:\nrefused"},
			{At: ago(time.Hour), Kind: "revoke", Client: "bob", Text: "revoked"},
			{At: ago(3 * time.Hour), Kind: "process", Text: "started"},
			{Kind: "4"}, {Kind: "5"}, {Kind: "6"},
		},
	}
}

const fullTable = `kuberelay v1.2.3 on bastion-1, up 3h
configuration /etc/kuberelay/config.yaml, loaded 120m ago

WARNING: credential eks: exec plugin: exit code 1
  → restore its file, or repair its exec plugin or the credential that requests it; kuberelay doctor shows the error
WARNING: API server 10.0.0.12:6443 of cluster prod is DOWN: connection refused [31m
  → check each affected server: kuberelay keeps probing
WARNING: peer bastion-2 has a different configuration; it does not say in which section
  → copy the right configuration file and the files that it names to all hosts: clusters, credentials, policies, issuers, clients and shareLimits must be equal, with their file paths and order
NOTICE: peer bastion-2 responds over TCP only
  → allow UDP to and from

CLUSTER   UPSTREAM         STATE           SINCE   BREAKER   IN-FLIGHT   STREAMS   CLIENTS   REQUESTS   LATENCY   VERSION   REASON
prod      10.0.0.11:6443   READY           3h      closed    3           2         4         600        12ms      -         -
prod      10.0.0.12:6443   DOWN,DRAINING   5s      open      0           0         0         0          -         -         connection refused [31m
dev       -                -               -       -         -           -         -         -          -         -         -
Load balancing in prod: the policy sticky keeps each client on one server; least-request would spread its requests.

LISTENER   ADDRESS          MODE     CLUSTER   TLS   IDENTIFY
team       127.0.0.1:8443   shared   prod      yes   bearer,oidc
me         127.0.0.1:8002   single   prod      no    -

CLIENT   IN-FLIGHT   WATCHES   UPGRADES   REQUESTS   SEEN   REVOKED
alice    1           2         0          4711       1s     -
bob      0           0         0          0          -      until lifted
carol    0           0         0          1          60m    24h left
(1 more has made no requests)
(1996 more)

PEER        STATE   HEARD   VERSION   CONFIG    UDP
bastion-2   alive   1s      v1.2.3    DIFFERS   blocked
bastion-3   dead    10m     -         -         unknown

CREDENTIAL   EXPIRES   ERROR
broker       in 10m    -
eks          60s ago   exec plugin: exit code 1
static       unknown   -

AGO   EVENT     OF                    WHAT
5s    state     prod 10.0.0.12:6443   DOWN, was READY: refused
60m   revoke    bob                   revoked
3h    process   -                     started
-     4         -                     -
-     5         -                     -
`

func TestStatusTable(t *testing.T) {
	if d := cmp.Diff(fullTable, statusTable(full(), now, false)); d != "" {
		t.Error(d)
	}
	s := admin.Status{Version: "v1", Draining: true, Isolated: true, IsolatedReason: "2 of 2 peers reach a:6443", Config: &admin.ConfigStatus{
		File: "/k.yaml", LoadedAt: now, LastReload: &admin.ReloadStatus{At: now.Add(-time.Minute), Error: "k.yaml:3: a\nk.yaml:4: b"},
	}}
	s.Stalled = []admin.StallStatus{{What: "gossip", Part: "hooks", Since: now.Add(-14 * time.Second)}, {What: "reload", Since: now.Add(-time.Minute)}}
	s.WebhookError = "chat.example.org answers with status 404"
	s.AdminError = "admin server on 127.0.0.1:9801: gone"
	s.Audit = &admin.AuditStatus{Blocks: true, Error: "audit log /a: no space left on device"}
	s.Files = []admin.FileStatus{{What: "state file", Path: "/s", Error: "read-only file system"}}
	s.Peers = []admin.PeerStatus{{Name: "n1", Self: true, Address: "10.1.0.1:7946", NameConflict: "10.1.0.2:7946"}}
	want := "kuberelay v1, up 0s, stopping\n" +
		`configuration /k.yaml, loaded 0s ago

ERROR: a part of the process is stuck, so its status may be out of date: gossip (hooks) has not moved for 14s
ERROR: a part of the process is stuck, so its status may be out of date: reload has not moved for 60s
  → unless a watchdog does so, restart kuberelay
ERROR: the state file /s cannot be used: read-only file system
  → remove the cause: kuberelay tries again every second; do not restart it before
ERROR: the last reload was refused 60s ago, so the previous configuration stays in effect
  k.yaml:3: a
  k.yaml:4: b
  → correct it, then run kuberelay reload
ERROR: audit events cannot be written, and requests that change something are refused: audit log /a: no space left on device
  → free some space, or make the file system writable: it resumes by itself
WARNING: the admin server has failed: admin server on 127.0.0.1:9801: gone
  → restart kuberelay
WARNING: the webhook does not accept notices: chat.example.org answers with status 404
  → repair the receiver, or correct its address; kuberelay requests has what approvers have missed
NOTICE: the process is stopping, and finishes the requests in flight
  → wait until it has exited
NOTICE: two hosts are named n1, at 10.1.0.1:7946 and 10.1.0.2:7946
  → stop one of them, or give it another gossip.nodeName and restart it
NOTICE: this host seems cut off: 2 of 2 peers reach a:6443
  → check the network between this host and the API servers
`
	if d := cmp.Diff(want, statusTable(s, now, false)); d != "" {
		t.Error(d)
	}
}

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

	mixed := admin.Status{Clusters: []admin.ClusterStatus{{Name: "prod", Upstreams: []admin.UpstreamStatus{
		{State: "MISCONFIGURED", Cause: "certificate-ca"}, {State: "DOWN", Cause: "no-route"},
	}}}}
	if got := statusTable(mixed, now, false); !strings.Contains(got, "certificates") || !strings.Contains(got, "firewall") {
		t.Errorf("want advice for both servers:\n%s", got)
	}

	s.Clusters[0].Ready, s.Events = true, nil
	s.Credentials = []admin.CredentialStatus{{Name: "eks", Cause: "credential-not-renewed", Error: strings.Repeat("the plugin fails ", 9)}}
	got := statusTable(s, now, false)
	if strings.Count(got, reason) != 2 || strings.Count(got, "the plugin fails") != 9 {
		t.Errorf("want each problem with its own reason, and none of them in the tables:\n%s", got)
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
