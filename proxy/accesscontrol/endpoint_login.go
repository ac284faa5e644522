package accesscontrol

import (
	"net/http"
	"slices"

	"github.com/kuberelay/kuberelay/internal/hosts"
	"github.com/kuberelay/kuberelay/proxy/localreply"
)

// Enrolling provides the data from which "kuberelay login URL" builds a person's kubeconfig.
type Enrolling interface {
	// Logins says where people log in. The result is served without authentication.
	Logins() hosts.Logins
	// Clusters says how each cluster of the configuration is reached. The caller may change the slice.
	Clusters() []hosts.Cluster
}

// isEnrollRequest reports whether a request is for one of the two paths that "kuberelay login URL" calls.
func isEnrollRequest(r *http.Request, escaped string) bool {
	return r.Method == http.MethodGet && (escaped == hosts.LoginPath || escaped == hosts.ClustersPath)
}

// enroll serves [hosts.LoginPath] to anyone, and [hosts.ClustersPath] to authenticated clients. A client
// sees only the clusters that it may use.
func (in *incoming) enroll(escaped string) {
	enrolling := in.listener.Shared.Enrolling
	if escaped == hosts.LoginPath {
		in.w.Header().Set("Connection", "close") // as for every unauthenticated client
		in.reply(enrolling.Logins())
		return
	}
	if _, ok := in.identifyForAllClusters(in.accepted()); !ok || !in.audit(localreply.Status{Code: http.StatusOK}) {
		return
	}
	usable := slices.DeleteFunc(enrolling.Clusters(), func(c hosts.Cluster) bool { return !in.mayUse(c.Name) })
	in.reply(hosts.Clusters{Clusters: usable})
}

// mayUse reports whether the authenticated client has a grant for a cluster, permanent or on request.
func (in *incoming) mayUse(cluster string) bool {
	identity := in.access.Directory.For(in.r.Context(), *in.identity, cluster)
	client := in.access.client(&identity)
	if client == nil || in.access.revoked(&identity, in.start) {
		return false
	}
	return client.Grants[cluster] != nil || len(client.OnRequest[cluster]) > 0
}
