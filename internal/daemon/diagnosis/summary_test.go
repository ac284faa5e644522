package diagnosis

import (
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/internal/cause"
)

func TestTheSummary(t *testing.T) {
	type upstreams = []admin.UpstreamStatus
	ready := admin.UpstreamStatus{State: "READY"}
	cluster := func(failover bool, all upstreams) admin.ClusterStatus {
		return admin.ClusterStatus{Name: "prod", Ready: true, HasFailover: &failover, Upstreams: all}
	}
	status := func(clusters ...admin.ClusterStatus) admin.Status { return admin.Status{Clusters: clusters} }
	two := cluster(true, upstreams{ready, ready})
	ofHosts := two
	ofHosts.ViaHosts = true
	refusedReload := status(two, two)
	refusedReload.Config = &admin.ConfigStatus{LastReload: new(admin.ReloadStatus)}
	refusedCredential := status(two)
	refusedCredential.Credentials = []admin.CredentialStatus{{Error: "refused", Cause: string(cause.CredentialRefused)}}
	unreadable := status(two)
	unreadable.Credentials = []admin.CredentialStatus{{Name: "ann", Error: "gone", Cause: string(cause.CredentialUnreadable), Unavailable: true}}
	relayed := upstreams{{ID: "a", State: "DOWN"}, {ID: "a through b", Through: "b", State: "READY"}, ready}

	for want, s := range map[string]admin.Status{
		"2 of 2 API servers ready, the cluster is served, with failover": status(
			cluster(true, upstreams{{State: "READY", Alias: true}, ready, ready})),
		"1 of 1 API server ready, the cluster is served, without failover": status(
			cluster(false, upstreams{ready, {State: "DOWN", Cause: string(cause.Private)}})),
		"2 of 2 API servers ready, the cluster is served, without failover":     status(cluster(false, relayed)),
		"2 of 2 kuberelay hosts ready, the cluster is served, with failover":    status(ofHosts),
		"3 of 3 upstreams ready, all 2 clusters are served, 1 without failover": status(ofHosts, cluster(false, upstreams{ready})),

		"4 of 4 API servers ready, all 2 clusters are served, with failover": refusedReload,

		"2 of 2 API servers ready, the cluster is served, with failover; but the clients of credential ann get 503": unreadable,

		"":                   refusedCredential,
		"cluster prod: down": status(two, admin.ClusterStatus{Name: "prod", Reason: "down"}),
	} {
		if got := WithProblems(s, time.Now()).Summary; got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
