package observe

import (
	"net/http"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/internal/kube/apigroups"
	"github.com/kuberelay/kuberelay/proxy/accesscontrol"
)

// recordLatest records a request if it shows whether its cluster has an outage.
func (r *Requests) recordLatest(req *accesscontrol.Request, outcome admin.RequestOutcome) {
	client := req.Target.Resource // a single listener cannot tell programs apart, but a loop keeps to its resource
	if req.Caller != nil {
		client = req.Caller.Client.Name
	}
	switch {
	case outcome == admin.RequestServed && showsService(req):
		r.latest.Served(req.Cluster.Name, client, req.Duration)
	case req.Result.HostFailed && !req.Target.ReachesBeyond(), outcome == admin.RequestClusterFailed && showsOutage(req):
		r.latest.Failed(req.Cluster.Name, client, req.Duration)
	}
}

// showsService reports whether a served request would have failed in an outage. /healthz, discovery and the start of a
// watch need no storage, and kuberelay answers some reviews itself. A 5xx through a proxy subresource may be the API server's.
func showsService(req *accesscontrol.Request) bool {
	t := req.Target
	return req.Result.Attempts > 0 && t.IsResource && t.Verb != "watch" && req.Result.Code < http.StatusInternalServerError
}

// showsOutage reports whether a failed request has depended on nothing but the API servers. A write also depends on
// admission webhooks, a custom resource on its conversion webhook, and an aggregated API or a pod's log on another
// server. A 429 concerns one flow. If a request was not sent, the status has the reason for as long as that lasts.
func showsOutage(req *accesscontrol.Request) bool {
	if req.Result.Attempts == 0 || req.Result.Code == http.StatusTooManyRequests || req.HTTP.Method != http.MethodGet {
		return false
	}
	t := req.Target
	return beginsDiscovery(req) || t.IsResource && apigroups.Builtin(t.Group) && !t.ReachesBeyond()
}

// beginsDiscovery reports whether a request is kubectl's first, after whose failure it sends no other.
func beginsDiscovery(req *accesscontrol.Request) bool {
	return req.Path == "/api" || req.Path == "/apis"
}
