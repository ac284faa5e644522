package diagnosis

import (
	"slices"
	"strings"

	"github.com/kuberelay/kuberelay/admin"
)

// UseHTTPS is the remedy if a port that expects TLS is sent plain HTTP.
const UseHTTPS = "write the server's URL with https:// instead of http://"

// ServerRemedy is the remedy for an API server that reports a failure, such as the names of its failed readiness
// checks. It blames a dependency only if the failure names it.
func ServerRemedy(failure string) string {
	remedy := "see the API server's own log"
	if strings.Contains(failure, "etcd") {
		remedy += ", and check etcd"
	}
	if strings.Contains(failure, "kms-provider") {
		remedy += ", and check its KMS plugin"
	}
	return remedy
}

// degradedRemedy is the remedy for a cluster that has only DEGRADED upstreams left. The status has their
// failures only as the text of health.Result.Reason.
func degradedRemedy(c admin.ClusterStatus) string {
	if slices.ContainsFunc(c.Upstreams, lacksCredential) {
		return repairHosts
	}
	if c.ViaHosts {
		return "ask kuberelay's operator to check the hosts"
	}
	var failures []string
	for _, u := range c.Upstreams {
		switch {
		case u.State != "DEGRADED":
			continue
		case strings.HasPrefix(u.URL, "http://") && strings.Contains(u.Reason, " returns HTTP 400"):
			return "if its port expects TLS, " + UseHTTPS
		case strings.Contains(u.Reason, " check ["), strings.Contains(u.Reason, " returns HTTP "):
			failures = append(failures, u.Reason)
		default: // the health check is slow, or hangs
			return "check etcd, and the load on the API servers"
		}
	}
	return ServerRemedy(strings.Join(failures, "; "))
}
