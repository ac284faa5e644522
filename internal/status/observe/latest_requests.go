package observe

import (
	"net/http"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/internal/kube/apigroups"
	"github.com/kuberelay/kuberelay/proxy"
)

// recordLatest records a request if it shows whether its cluster has an outage.
func (r *Requests) recordLatest(rec *proxy.Record, outcome admin.RequestOutcome) {
	client := rec.Target.Resource // a single listener cannot tell programs apart, but a loop keeps to its resource
	if rec.Caller != nil {
		client = rec.Caller.Client.Name
	}
	switch {
	case outcome == admin.RequestServed && showsService(rec):
		r.latest.Served(rec.Cluster, client, rec.Duration)
	case rec.HostFailed && !rec.Target.ReachesBeyond(), outcome == admin.RequestClusterFailed && showsOutage(rec):
		r.latest.Failed(rec.Cluster, client, rec.Duration)
	}
}

// showsService reports whether a served request would have failed in an outage. /healthz, discovery and the start of a
// watch need no storage, and kuberelay answers some reviews itself. A 5xx through a proxy subresource may be the API server's.
func showsService(rec *proxy.Record) bool {
	t := rec.Target
	return rec.Attempts > 0 && t.IsResource && t.Verb != "watch" && rec.Code < http.StatusInternalServerError
}

// showsOutage reports whether a failed request has depended on nothing but the API servers. A write also depends on
// admission webhooks, a custom resource on its conversion webhook, and an aggregated API or a pod's log on another
// server. A 429 concerns one flow. If a request was not sent, the status has the reason for as long as that lasts.
func showsOutage(rec *proxy.Record) bool {
	if rec.Attempts == 0 || rec.Code == http.StatusTooManyRequests || rec.Method != http.MethodGet {
		return false
	}
	t := rec.Target
	return beginsDiscovery(rec) || t.IsResource && apigroups.Builtin(t.Group) && !t.ReachesBeyond()
}

// beginsDiscovery reports whether a request is kubectl's first, after whose failure it sends no other.
func beginsDiscovery(rec *proxy.Record) bool { return rec.Path == "/api" || rec.Path == "/apis" }
