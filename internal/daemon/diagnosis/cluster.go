package diagnosis

import (
	"slices"
	"strings"

	"github.com/kuberelay/kuberelay/admin"
)

// cluster adds the problems of a cluster and its API servers.
func (r *report) cluster(c admin.ClusterStatus) {
	if !c.Ready {
		r.fail(Error, "served", "check its API servers, and the network between them and this host",
			"cluster %s is not ready: %s", c.Name, c.Reason)
		return
	}
	has := func(state string) bool {
		return slices.ContainsFunc(c.Upstreams, func(u admin.UpstreamStatus) bool { return u.State == state })
	}
	if has("DEGRADED") && !has("READY") && !has("SUSPECT") {
		r.add(Error, "upstreams", "check etcd, and the load on the API servers", "cluster %s has only DEGRADED API servers left", c.Name)
	}
	if c.Failing {
		r.add(Error, "requests", "read the error that a client gets, and see docs/runbooks.md#kuberelayerrorratiohigh",
			"requests for cluster %s failed or were throttled within the last two minutes", c.Name)
	}
	for _, u := range c.Upstreams {
		const seeItsLog = "see that server's log, and compare its flags and files with those of the others"
		switch server := "API server " + u.ID + " of cluster " + c.Name; {
		case u.State != "READY":
			r.add(Warning, "upstreams", "check that server: kuberelay keeps probing it",
				"%s is %s", server, strings.TrimSuffix(u.State+": "+u.Reason, ": "))
		case u.Failing != nil:
			r.add(Notice, "upstreams", seeItsLog,
				"%s returned %d for %s, which another server served", server, u.Failing.Code, u.Failing.Kind)
		case u.Breaker == "open", u.Breaker == "half-open":
			r.add(Notice, "upstreams", seeItsLog, "%s has failed requests, so its circuit breaker is %s", server, u.Breaker)
		case u.Draining:
			r.add(Notice, "upstreams", "after its maintenance, undrain it", "%s is drained", server)
		}
	}
}

// plainHTTP adds a cluster to which a shared listener can send no credential.
func (r *report) plainHTTP(s admin.Status, c admin.ClusterStatus) {
	shared := slices.ContainsFunc(s.Listeners, func(l admin.ListenerStatus) bool { return l.Mode == "shared" && l.Cluster == c.Name })
	encrypted := slices.ContainsFunc(c.Upstreams, func(u admin.UpstreamStatus) bool { return !strings.HasPrefix(u.URL, "http://") })
	if s.Config != nil && shared && len(c.Upstreams) > 0 && !encrypted {
		r.add(Notice, "credentials", "use an https URL",
			"cluster %s is reached over plain HTTP, so clients with a credential get 503", c.Name)
	}
}
