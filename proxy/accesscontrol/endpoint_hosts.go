package accesscontrol

import (
	"cmp"
	"context"
	"encoding/json"
	"net/http"
	"slices"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/auth/identify"
	"github.com/kuberelay/kuberelay/auth/policy"
	"github.com/kuberelay/kuberelay/internal/hosts"
	"github.com/kuberelay/kuberelay/internal/kube/apigroups"
	"github.com/kuberelay/kuberelay/proxy/localreply"
)

// isHostsRequest reports whether a request belongs to the protocol of package hosts.
func isHostsRequest(r *http.Request, escaped string) bool {
	path := trimCluster(escaped)
	return r.Method == http.MethodGet && (path == hosts.Path || path == hosts.GroupsPath || isProbe(r))
}

func isProbe(r *http.Request) bool {
	accept := r.Header["Accept"]
	return len(accept) == 1 && accept[0] == hosts.Accept
}

// serveHosts serves a request of the hosts protocol from memory, after authenticating the client. Every
// kuberelay proxy sends such a request every two seconds, so the request is audited only if it is
// refused. Only the list of groups, whose cost grows with the cluster, always counts towards the
// client's rate limit. A cluster for which the client has no grant looks like one that does not exist.
func (in *incoming) serveHosts(escaped string) {
	admit := in.admitProbe
	if trimCluster(escaped) == hosts.GroupsPath {
		admit = in.identify
	}
	client, ok := admit(in.accepted())
	if !ok {
		return
	}
	shared := in.listener.Shared
	cluster, path := clusterOf(shared.Cluster, escaped)
	if client.Grants[cluster] == nil && len(client.OnRequest[cluster]) == 0 {
		cluster = ""
	}
	if in.denyLoop(in.access.route(client, cluster, in.start)) {
		return
	}
	switch path {
	case hosts.Path:
		if stream := in.r.Header.Get(hosts.StreamHeader); stream != "" && in.deniesStream(client, stream) {
			in.deny(admin.DeniedForbidden, localreply.Forbidden(hosts.DeniedCause, hosts.DeniedMessage))
			return
		}
		in.reply(shared.List())
	case hosts.GroupsPath:
		in.aggregatedGroups(client, cluster)
	default:
		report := shared.Report(cluster)
		report.List = shared.List()
		report.Client = client.Name
		ofHealthChecks := report.Problem == hosts.Degraded || report.Problem == hosts.ProbeCredential
		if report.Problem == "" || ofHealthChecks { // they may use the same credential
			report.Problem = cmp.Or(client.credentialProblem(cluster), report.Problem)
		}
		if report.Problem == hosts.NoCredential { // the proxy will send no request that could fetch it
			grant := client.Grants[cluster]
			grant.checked().StartFetch(!grant.Unshared)
		}
		if report.Problem == "" {
			in.reply(report)
			return
		}
		body, _ := json.Marshal(report) // strings always marshal
		localreply.Status{Code: http.StatusServiceUnavailable, Document: body}.Write(in.w, in.auditID)
	}
}

// admitProbe authenticates the client of a probe. It responds 401 if the client is unknown, and 429 if
// the client sends too many probes.
func (in *incoming) admitProbe(accepted identify.Accepted) (*Client, bool) {
	client, ok := in.authenticate(accepted)
	if !ok {
		return nil, false
	}
	if err := client.Limiter.Probe(); err != nil {
		in.denyOverLimit(client, localreply.Limit(err))
		return nil, false
	}
	return client, true
}

// deniesStream reports whether none of the client's current grants allows a GET of a request target.
func (in *incoming) deniesStream(client *Client, requestTarget string) bool {
	escaped, query, _ := strings.Cut(requestTarget, "?")
	cluster, escaped := clusterOf(in.listener.Shared.Cluster, escaped)
	request, err := policy.Parse(http.MethodGet, escaped, query, false)
	if err != nil {
		return true
	}
	_, decision := in.access.choose(client, cluster, &request, in.start)
	return !decision.Allowed
}

// listedGroups is implemented by a [forward.Groups] that lists the cluster's APIServices.
type listedGroups interface {
	AwaitAPIServices(ctx context.Context) bool
	APIServices() []byte
}

var _ listedGroups = (*apigroups.Table)(nil)

// aggregatedGroups serves [hosts.GroupsPath]. A client takes a 404 as final until its next periodic
// refresh, so a host that has just started waits for the list.
func (in *incoming) aggregatedGroups(client *Client, cluster string) {
	notFound := localreply.Status{
		Code: http.StatusNotFound, Reason: metav1.StatusReasonNotFound, Cause: "Path",
		Message: "the client may not use this cluster, or this host cannot list its APIServices",
	}
	on := in.access.route(client, cluster, in.start)
	if on == nil {
		in.deny(admin.DeniedForbidden, notFound)
		return
	}
	if table, ok := on.Groups.(listedGroups); ok {
		if !table.AwaitAPIServices(in.r.Context()) {
			localreply.Status{
				Code: http.StatusGatewayTimeout, Reason: metav1.StatusReasonTimeout, Cause: localreply.CauseTimeout,
				Message: "this host has not read the cluster's APIServices yet",
			}.Write(in.w, in.auditID)
			return
		}
		if list := table.APIServices(); list != nil {
			in.reply(json.RawMessage(list))
			return
		}
	}
	notFound.Write(in.w, in.auditID)
}

// credentialProblem returns what is known to be wrong with the credentials of the client's grants, or "". That of
// a grant with onRequest counts only if it is refused, because it may lie expired for months.
func (c *Client) credentialProblem(cluster string) hosts.Problem {
	switch grant := c.Grants[cluster]; {
	case grant.credentialUnavailable():
		return hosts.NoCredential
	case grant.credentialRefused(), slices.ContainsFunc(c.OnRequest[cluster], (*Grant).credentialRefused):
		return hosts.RefusedCredential
	}
	return ""
}

func (g *Grant) credentialUnavailable() bool {
	return g != nil && !g.Caller && g.checked() != nil && g.checked().Err() != nil
}

func (g *Grant) credentialRefused() bool {
	return g != nil && g.checked() != nil && g.checked().IsRefused(g.As != nil || g.People != nil)
}
