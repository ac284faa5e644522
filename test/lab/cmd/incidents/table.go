package main

import "context"

// incident is a fault, and what the person on call must get. Alerts lack the prefix Kuberelay.
type incident struct {
	name     string
	begin    fault
	page     string // the only critical alert; "": none
	warnings string // those that must fire
	possible string // warnings that are true, but depend on the traffic or on times that are not shortened
	cause    string // an expression for what kuberelay status --strict prints on the first host
}

// A fault begins, and returns what ends it.
type fault func(context.Context, *world) (end func() error, err error)

var incidents = []incident{
	{name: "quiet night", begin: noFault, cause: "READY"},
	{name: "removed roles", begin: removeRoles, page: "ClusterUnavailable", warnings: "CredentialRefused", possible: "CredentialUnavailable", cause: "may not impersonate"},
	{name: "refused credential", begin: refuseCredential, warnings: "CredentialRefused", possible: "CredentialUnavailable", cause: "credential ci: refused"},
	{name: "every request fails", begin: answerAll(500), page: "ErrorRatioHigh", cause: "requests for cluster prod fail"},
	{name: "429 for everything", begin: answerAll(429), page: "ErrorRatioHigh", cause: "were throttled"},
	{name: "short failure", begin: failBriefly, cause: "READY"},
	{name: "full audit disk", begin: fillAuditDisks, page: "AuditFailing", possible: "FileFailing", cause: "audit events cannot be written"},
	{name: "runaway client", begin: runAway, warnings: "LimitsHit", cause: "script"},
	{name: "dead host", begin: killHost, warnings: "Down PeerFailed", cause: "this host is alone"},
	{name: "cut-off host", begin: cutOffHost, warnings: "UpstreamDown", possible: "BreakerOpen", cause: "no API server is usable"},
	{name: "forgotten drain", begin: drainHost, warnings: "HostDrained", cause: "this host was drained"},
	{name: "drained last host", begin: drainLastHost, page: "AllHostsDrained", warnings: "Down PeerFailed", possible: "HostDrained", cause: "no undrained host is left"},
	{name: "etcd without quorum", begin: stopEtcd, page: "ClusterUnavailable", warnings: "UpstreamDegraded", possible: "LatencyHigh BreakerOpen", cause: "check etcd"},
	{name: "dead server", begin: killServer, warnings: "UpstreamDown NoRedundancy", possible: "BreakerOpen", cause: "is DOWN"},
	{name: "rolling restart", begin: restartServers, possible: "UpstreamDown NoRedundancy BreakerOpen", cause: "READY"},
}
