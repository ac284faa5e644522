package faultystatus

import (
	"time"

	"github.com/kuberelay/kuberelay/admin"
)

// Full returns the status, at a time, of a process that has something of everything, and still serves.
func Full(now time.Time) admin.Status {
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
