package operatecmd

import (
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/internal/testing/faultystatus"
)

func TestStatusSaysWhetherThereIsFailover(t *testing.T) {
	for _, line := range []string{"failover between 3 API servers", "no failover: one address only"} {
		s := admin.Status{Clusters: []admin.ClusterStatus{{Name: "prod", Failover: line}}}
		if got := statusTable(s, time.Now(), false); !strings.Contains(got, "Cluster prod has "+line+".\n") {
			t.Errorf("want %q in:\n%s", line, got)
		}
	}
}

var now = time.Date(2026, 1, 2, 12, 0, 0, 0, time.UTC)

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
	if d := cmp.Diff(fullTable, statusTable(faultystatus.Full(now), now, false)); d != "" {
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

func TestTheTableGivesEachProblemItsReason(t *testing.T) {
	const reason = "certificate kube-apiserver, issued by kubernetes, is not signed by the cluster's CA: is it a server of this cluster?"
	s := admin.Status{Clusters: []admin.ClusterStatus{{Name: "prod", Reason: "a, b are MISCONFIGURED (" + reason + ")"}}}
	for _, id := range []string{"a", "b"} {
		s.Clusters[0].Upstreams = append(s.Clusters[0].Upstreams, admin.UpstreamStatus{ID: id, State: "MISCONFIGURED", Cause: "certificate-ca", Reason: reason})
		s.Events = append(s.Events, admin.Event{Upstream: id, Text: "MISCONFIGURED: " + reason})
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

func TestLatency(t *testing.T) {
	for want, ms := range map[string][]float64{"": nil, "0.1ms": {5, .1, 0}, "9.9ms": {9.9}, "10ms": {10.2}, "999ms": {999.4}, "1.0s": {1000}} {
		if got := latency(ms); got != want {
			t.Errorf("latency(%v) = %q, want %q", ms, got, want)
		}
	}
}
