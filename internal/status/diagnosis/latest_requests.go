package diagnosis

import (
	"slices"
	"time"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/internal/cause"
	"github.com/kuberelay/kuberelay/internal/status/latest"
)

// The values of [admin.ClusterStatus.LatestRequests].
const (
	requestsServed = "served"
	requestsFailed = "failed"
)

// recently is how long a success outweighs any number of failures. A client that repeats a failing request without a
// pause sends many between two others.
const recently = 10 * time.Second

// LatestRequests returns [admin.ClusterStatus.LatestRequests].
func LatestRequests(c admin.ClusterStatus, age latest.Ages, now time.Time) string {
	if !c.Ready {
		return ""
	}
	forSuccess, forFailure := maxAges(c, now)
	served := age.Served < forSuccess
	failed := age.ThirdFailure < forFailure
	onlyOneClient := age.OthersFailed >= forFailure && age.OthersServed < forSuccess
	switch {
	case !failed && !served, (failed || c.Failing) && mayLackEtcd(c):
		return ""
	case !failed, onlyOneClient:
		return requestsServed
	case !served, age.Served >= recently && age.Served > age.ThirdFailure:
		return requestsFailed
	case c.Failing && age.ThirdFailure < recently: // requests keep failing while others succeed
		return ""
	}
	return requestsServed
}

// mayLackEtcd reports whether all health checks fail as they do without etcd. A success then outweighs no failure:
// caches still serve some reads, while the other requests take up to a minute to fail.
func mayLackEtcd(c admin.ClusterStatus) bool {
	return lastResortState(c) != "" && slices.ContainsFunc(causesOf(c), func(why cause.Cause) bool {
		return why == cause.Etcd || why == cause.Hanging || why == cause.HostDegraded
	})
}

// maxAges returns the ages below which requests count. A success does not count if the health checks have failed
// since, and a failure does not if a server has recovered since.
func maxAges(c admin.ClusterStatus, now time.Time) (forSuccess, forFailure time.Duration) {
	forSuccess = latest.Window
	forFailure = latest.Window
	checksFail := lastResortState(c) != ""
	for _, u := range c.Upstreams {
		if checksFail {
			forSuccess = min(forSuccess, now.Sub(u.Since))
		}
		if u.State == admin.StateReady {
			forFailure = min(forFailure, now.Sub(u.Since))
		}
	}
	return forSuccess, forFailure
}
