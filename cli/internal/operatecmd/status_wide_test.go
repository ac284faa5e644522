package operatecmd

import (
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/internal/testing/faultystatus"
)

const wideTable = `PEER                   STATE   HEARD   VERSION   CONFIG    UDP       ADDRESS         ADMIN           KEYS                IN-FLIGHT   STREAMS
bastion-1 (this one)   alive   -       -         -         ok        10.1.0.1:7946   -               0badcafe            -           -
bastion-2              alive   1s      v1.2.3    DIFFERS   blocked   10.1.0.2:7946   10.1.0.2:9801   deadbeef,0badcafe   4           5
bastion-3              dead    10m     -         -         unknown   -               -               -                   -           -

CLUSTER   UPSTREAM         OBSERVER    STATE   SINCE
dev       10.9.0.1:6443    bastion-2   READY   -
prod      10.0.0.11:6443   bastion-1   READY   60m
prod      10.0.0.11:6443   bastion-2   DOWN    5s
`

func TestWideStatusShowsWhereThePeersAreAndWhatTheySee(t *testing.T) {
	s := faultystatus.Full(now)
	s.Peers[0].Address, s.Peers[0].KeyIDs = "10.1.0.1:7946", []string{"0badcafe"}
	s.Peers[0].Observations = []admin.ObservationStatus{{Cluster: "prod", Upstream: "10.0.0.11:6443", State: "READY", Since: now.Add(-time.Hour)}}
	s.Peers[1].Address, s.Peers[1].AdminAddress, s.Peers[1].KeyIDs = "10.1.0.2:7946", "10.1.0.2:9801", []string{"deadbeef", "0badcafe"}
	s.Peers[1].Load = &admin.PeerLoad{InFlight: 4, Streams: 5}
	s.Peers[1].Observations = []admin.ObservationStatus{
		{Cluster: "prod", Upstream: "10.0.0.11:6443", State: "DOWN", Since: now.Add(-5 * time.Second)},
		{Cluster: "dev", Upstream: "10.9.0.1:6443", State: "READY"},
	}
	_, after, _ := strings.Cut(statusTable(s, now, true), "\nPEER")
	got, _, _ := strings.Cut("PEER"+after, "\nCREDENTIAL")
	if d := cmp.Diff(wideTable, got); d != "" {
		t.Errorf("(-want +got):\n%s", d)
	}
}

func TestWideStatusListsClientsThatHaveNotCalledYet(t *testing.T) {
	s := faultystatus.Full(now)
	s.ClientsTotal = len(s.Clients)
	got := statusTable(s, now, true)
	if !strings.Contains(got, "\ndave     0 ") || strings.Contains(got, "more") {
		t.Errorf("got %s, want dave in it", got)
	}
	s.Clients = append(s.Clients, admin.ClientStatus{Name: "erin"})
	if got := statusTable(s, now, false); !strings.Contains(got, "\n(2 more have made no requests)\n") {
		t.Errorf("got %s, want how many have not called", got)
	}
	s.Clients = append(s.Clients, admin.ClientStatus{Name: "erin/ann", Requests: 1})
	if got := statusTable(s, now, false); !strings.Contains(got, "\n(1 more has made no requests)\n") {
		t.Errorf("got %s, want that a client has called if one of its people has", got)
	}
}

func TestStatusSaysThatGossipDoesNotRun(t *testing.T) {
	s := faultystatus.Full(now)
	s.GossipError = "gossip cannot listen on TCP 10.1.0.1:7946:\naddress already in use"
	want := "\nWARNING: gossip is not running, so this host does not learn of revocations: gossip cannot listen on TCP 10.1.0.1:7946: address already in use\n"
	if got := statusTable(s, now, false); !strings.Contains(got, want) {
		t.Errorf("got %s, want in it %s", got, want)
	}
}

func TestWideStatusShowsTheAdvertisedURLs(t *testing.T) {
	s := admin.Status{
		Node: "a", Listeners: []admin.ListenerStatus{{Name: "team", AdvertiseURL: "https://a:8443"}, {Name: "curl"}},
		Peers: []admin.PeerStatus{{Name: "b", Services: map[string]string{"team": "https://b:8444"}}},
	}
	const want = `
LISTENER   HOST           ADVERTISE-URL
team       a (this one)   https://a:8443
team       b              https://b:8444

`
	if got := statusTable(s, now, true); !strings.Contains(got, want) {
		t.Errorf("got %s, want in it %s", got, want)
	}
}

func TestPassedConnectionsKeepTheirTLS(t *testing.T) {
	for _, row := range listenerRows(admin.Status{Listeners: []admin.ListenerStatus{{Mode: "passthrough"}, {Mode: "connect"}}}) {
		if row[4] != "untouched" {
			t.Errorf("row %q, want TLS untouched", row)
		}
	}
}
