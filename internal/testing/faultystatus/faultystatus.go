// Package faultystatus has a status for each problem that package diagnosis knows, for the tests of its views.
package faultystatus

import (
	"time"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/internal/cause"
	"github.com/kuberelay/kuberelay/internal/cluster/verify"
	"github.com/kuberelay/kuberelay/internal/cred/expiry"
)

// Case is a status, and its most severe problem.
type Case struct {
	Severity string
	Doctor   string // doctor's verdict and check
	Cause    string // a part of the text
	Status   admin.Status
}

type (
	status = admin.Status
	server = admin.UpstreamStatus
	host   = admin.PeerStatus
)

const alive = admin.PeerAlive

func cluster(failing bool, servers ...server) status {
	return status{Clusters: []admin.ClusterStatus{{Name: "prod", APIVersion: "1.34", Ready: true, Failing: failing, Upstreams: servers}}}
}

func peer(p host) status {
	p.Name = "b"
	self := host{Name: "a", Self: true, State: alive, KeyIDs: []string{"old", "new"}}
	return status{Config: &admin.ConfigStatus{Hash: "1"}, Peers: []host{self, p}}
}

func absent(why string, peers ...host) status {
	return status{Peers: peers, AbsentPeers: []admin.AbsentPeer{{Name: "b", Cause: why, Reason: "two\nlines", Remedy: "start it"}}}
}

func credential(text string, why cause.Cause) status {
	return status{Credentials: []admin.CredentialStatus{{Error: text, Cause: string(why), Refused: why == cause.CredentialRefused}}}
}

func certificate(kind string, expires time.Time) status {
	return status{Certificates: []admin.CertificateStatus{{Kind: kind, ExpiresAt: expires, DueAt: expiry.At(expires).Due}}}
}

// All returns the cases. Their severities and verdicts decide exit codes, on which scripts rely.
func All(now time.Time) []Case {
	soon, past, ready := now.Add(time.Hour), now.Add(-time.Hour), server{State: "READY"}
	plain := cluster(false, server{State: "READY", URL: "http://a"})
	plain.Config, plain.Listeners = new(admin.ConfigStatus), []admin.ListenerStatus{{Mode: "shared", Cluster: "prod"}}
	return []Case{
		{"error", "warning stuck", "is stuck", status{Stalled: []admin.StallStatus{{What: "reload", Since: past}}}},
		{"notice", "warning stopping", "is stopping", status{Draining: true}},
		{"warning", "warning admin", "admin server has failed: <b>", status{AdminError: "<b>"}},
		{"error", "failed files", "state file /s cannot", status{Files: []admin.FileStatus{{What: "state file", Path: "/s"}}}},
		{"error", "failed in-force", "reload was refused", status{Config: &admin.ConfigStatus{LastReload: &admin.ReloadStatus{Error: "a"}}}},
		{"error", "failed configuration", "unsafe: user is empty", status{Config: &admin.ConfigStatus{Unsafe: []string{"user is empty"}}}},
		{"warning", "warning in-force", "restart: admin", status{Config: &admin.ConfigStatus{NeedRestart: []string{"admin"}}}},

		{"error", "failed served", "prod is not ready", status{Clusters: []admin.ClusterStatus{{Name: "prod"}}}},
		{"error", "warning requests", "requests for cluster prod failed", cluster(true, ready)},
		{"error", "warning upstreams", "only DEGRADED", cluster(false, server{State: "DEGRADED"})},
		{"warning", "warning upstreams", "is DEGRADED", cluster(false, ready, server{State: "DEGRADED"})},
		{"notice", "warning upstreams", "returned 500", cluster(false, server{State: "READY", Failing: &admin.FailingStatus{Code: 500}})},
		{"notice", "warning upstreams", "breaker is open", cluster(false, server{State: "READY", Breaker: "open", BreakerCause: "it failed"})},
		{"notice", "warning upstreams", "open because <b>", cluster(false, server{State: "READY", Breaker: "open", BreakerCause: "<b>"})},
		{"warning", "warning upstreams", "prod is not used until", cluster(false, ready, server{
			State: "SUSPECT", Reason: verify.ErrAwaitingPrimary.Error(), Cause: string(cause.AwaitsPrimary),
		})},
		{"notice", "warning upstreams", "keeps all writes", cluster(false,
			server{ID: "new", State: "READY", APIVersion: "1.34", Failing: &admin.FailingStatus{Code: 500}}, server{State: "READY", APIVersion: "1.33"})},
		{"notice", "warning upstreams", "prod is drained", cluster(false, server{State: "READY", Draining: true})},

		{"notice", "warning credentials", "over plain HTTP", plain},
		{"error", "failed credentials", "refused by", credential("refused by", cause.CredentialRefused)},
		{"warning", "failed credentials", "plugin fails", credential("plugin fails", cause.CredentialNotRenewed)},
		{"error", "warning expiry", "ann has expired", status{Credentials: []admin.CredentialStatus{{Name: "ann", FromFile: true}}}},
		{"error", "warning expiry", "listener certificate has expired", certificate(admin.CertificateListener, past)},
		{"warning", "warning expiry", "relay certificate has expired", certificate(admin.CertificateRelay, past)},
		{"warning", "warning expiry", "certificate expires in", certificate(admin.CertificateListener, soon)},
		{"warning", "warning expiry", "ann is due", status{Expiring: []admin.ExpiringStatus{{Client: "ann"}}}},
		{"error", "failed issuers", "tokens are refused", status{Issuers: []admin.IssuerStatus{{Error: "x509: unknown"}}}},
		{"warning", "failed issuers", "will be refused", status{Issuers: []admin.IssuerStatus{{Error: "down", ExpiresAt: soon}}}},

		{"error", "failed recording", "all requests", status{Audit: &admin.AuditStatus{Error: "full", Blocks: true, BlocksReads: true}}},
		{"error", "failed recording", "that change something", status{Audit: &admin.AuditStatus{Error: "full", Blocks: true}}},
		{"warning", "failed recording", "are lost", status{Audit: &admin.AuditStatus{Error: "full"}}},
		{"error", "failed shells", "and are refused", status{Recording: &admin.RecordingStatus{Error: "no space", Blocks: true}}},
		{"warning", "failed shells", "run unrecorded", status{Recording: &admin.RecordingStatus{Error: "denied"}}},
		{"warning", "warning decisions", "4 of at most 5", status{Decisions: admin.DecisionsStatus{Active: 4, Limit: 5}}},
		{"warning", "warning state", "may be lost", status{StateLost: "gone"}},
		{"warning", "warning webhook", "webhook does not accept", status{WebhookError: "404"}},

		{"error", "warning drained", "no undrained host", status{DrainedSince: past}},
		{"error", "warning drained", "host is left", status{DrainedSince: past, Peers: []host{{State: alive, Drained: true}, {State: admin.PeerDead}}}},
		{"warning", "warning drained", "load balancers avoid it", status{DrainedSince: past, Peers: []host{{State: alive}}}},
		{"notice", "warning drained", "peer b is drained", peer(host{State: alive, Drained: true})},
		{"warning", "failed gossip", "gossip is not running", status{GossipError: "no address"}},
		{"warning", "failed gossip", "two lines, so this host is alone", absent("key")},
		{"warning", "warning gossip", "no revocation passes", absent("left", host{State: alive})},
		{"notice", "failed gossip", "TCP only", peer(host{State: alive, UDP: admin.UDPBlocked})},
		{"notice", "warning gossip", "b was removed", peer(host{State: admin.PeerRemoved})},
		{"error", "failed gossip", "a was removed", status{Peers: []host{{Name: "a", Self: true, State: admin.PeerRemoved}}}},
		{"notice", "failed name", "two hosts are named b", peer(host{State: alive, NameConflict: "c:1"})},
		{"notice", "warning clock", "1m0s ahead", peer(host{State: alive, ClockOffsetSeconds: 60})},
		{"notice", "warning keys", "new is missing on b", peer(host{State: alive, KeyIDs: []string{"old"}})},
		{"warning", "warning same-configuration", "different configuration", peer(host{State: alive, ConfigHash: "2"})},
		{"warning", "failed same-cluster", "different clusters", peer(host{State: alive, ConfigHash: "2", ConfigDiffersIn: []string{"cluster c"}})},
		{"notice", "failed isolation", "seems cut off", status{Isolated: true}},

		{"notice", "warning direct", "reached through b", cluster(false, server{State: "READY", Through: "b"})},
		{"notice", "warning direct", "through another host", peer(host{State: alive, Observations: []admin.ObservationStatus{{Through: "c"}}})},
		{"notice", "failed relay", "does not listen", status{Relay: &admin.RelayStatus{Error: "in use"}}},
		{"notice", "warning relay", "no peer is alive", status{Relay: new(admin.RelayStatus), Peers: []host{{State: admin.PeerLeft}}}},
		{"notice", "warning relay", "no live peer has a relay", status{Relay: new(admin.RelayStatus), Peers: []host{{State: alive}}}},
		{"notice", "failed relay", "cannot go through", status{Relay: &admin.RelayStatus{Peers: []admin.RelayPeerStatus{{Error: "reset"}}}}},
	}
}
