package diagnosis

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/internal/cause"
	"github.com/kuberelay/kuberelay/internal/hosts"
	"github.com/kuberelay/kuberelay/internal/text/message"
)

// Clients is what only the daemon knows about a cluster's clients. The zero value shows no outage.
type Clients struct {
	// Err is why this host can serve none of them, whatever the state of the upstreams.
	Err error
	// ShareKubeconfig is true if all of their requests get the credential of the cluster's kubeconfig.
	ShareKubeconfig bool
}

// Outage returns [admin.ClusterStatus.Outage]. No other code decides whether a cluster's requests fail.
func Outage(c admin.ClusterStatus, credentials []admin.CredentialStatus, clients Clients) string {
	if !c.Ready {
		return cmp.Or(c.Reason, "its state is not known")
	}
	if clients.Err != nil {
		lines := strings.Split(clients.Err.Error(), "\n")
		for i, line := range lines {
			lines[i] = message.OneLine(line)
		}
		return strings.Join(lines, "; ")
	}
	for _, credential := range credentials {
		if clients.ShareKubeconfig && credential.Cluster == c.Name && failsRequests(credential, c) {
			if credential.Refused && c.ViaHosts && len(c.Upstreams) > 0 { // only a host's reason tells what to do
				return "the kuberelay hosts refuse the kubeconfig's credential " + mainReason(c)
			}
			return "the kubeconfig's credential: " + credential.Problem
		}
	}
	return whyRequestsFail(c)
}

// failsRequests reports whether the requests that get a kubeconfig's credential fail.
func failsRequests(credential admin.CredentialStatus, c admin.ClusterStatus) bool {
	why := cause.Cause(credential.Cause)
	if why == cause.KubeconfigExpired { // if a server accepts it, this host's clock is ahead
		return !hasState(c, admin.StateReady)
	}
	return why.Severity() == cause.Error
}

// whyRequestsFail says why the upstreams that get the requests do not serve them. It returns "" if they do. The health
// checks decide only if the latest requests do not, as in a process of v0.15.0.
func whyRequestsFail(c admin.ClusterStatus) string {
	// A circuit breaker stays half-open until the next request, so it proves nothing without recent failures.
	works := func(u admin.UpstreamStatus) bool { return mayServe(u) && !breakerIsOpen(u) }
	switch {
	case c.LatestRequests == requestsServed:
		return ""
	case lastResortState(c) != "":
		return "no " + hosts.UpstreamNoun(c.ViaHosts) + " is healthy " + mainReason(c)
	case c.LatestRequests == requestsFailed, c.Failing && !slices.ContainsFunc(c.Upstreams, works):
		return "health checks pass, but the latest requests got errors or no response"
	}
	return ""
}

// mainReason names an upstream with the [mainCause] and its reason, in parentheses. The cluster must have one.
func mainReason(c admin.ClusterStatus) string {
	u := c.Upstreams[max(slices.Index(causesOf(c), mainCause(c)), 0)]
	return fmt.Sprintf("(%s: %s)", u.ID, cmp.Or(u.Reason, u.State))
}
