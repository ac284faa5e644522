package admission

import (
	"net/http"
	"slices"

	"github.com/kuberelay/kuberelay/internal/hosts"
	"github.com/kuberelay/kuberelay/internal/proxy/answer"
)

// Enrolling has what kuberelay login URL needs to build a person's kubeconfig.
type Enrolling interface {
	// Logins says where people log in. Anybody who reaches the listener is told.
	Logins() hosts.Logins
	// Clusters says how each cluster of the configuration is reached. The caller may change the slice.
	Clusters() []hosts.Cluster
}

// enrolls reports whether a request is for one of the two paths of kuberelay login URL.
func enrolls(r *http.Request, escaped string) bool {
	return r.Method == http.MethodGet && (escaped == hosts.LoginPath || escaped == hosts.ClustersPath)
}

// enroll tells anybody where to log in, and an identified client its own clusters.
func (in *incoming) enroll(escaped string) {
	enrolling := in.listener.Shared.Enrolling
	if escaped == hosts.LoginPath {
		in.w.Header().Set("Connection", "close") // as for every client that is not identified
		in.reply(enrolling.Logins())
		return
	}
	in.purpose = ""
	if _, ok := in.identify(in.accepted()); !ok || !in.audit(answer.Status{Code: http.StatusOK}) {
		return
	}
	in.reply(hosts.Clusters{Clusters: slices.DeleteFunc(enrolling.Clusters(), func(c hosts.Cluster) bool { return !in.mayUse(c.Name) })})
}

// mayUse reports whether the identified client has a grant for a cluster, permanent or on request.
func (in *incoming) mayUse(cluster string) bool {
	identity := in.access.Directory.For(in.r.Context(), *in.identity, cluster)
	client := in.access.client(&identity)
	return client != nil && !in.access.revoked(&identity, in.start) && (client.Grants[cluster] != nil || len(client.OnRequest[cluster]) > 0)
}
