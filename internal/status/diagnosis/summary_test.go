package diagnosis

import (
	"slices"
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
	lost := cluster(false, upstreams{ready, {State: "READY", Breaker: "open"}})
	lost.FailoverLost = new(true)
	probedAnonymously := admin.UpstreamStatus{State: "MISCONFIGURED", Cause: string(cause.ProbedAnonymously)}

	outage := admin.ClusterStatus{Name: "staging", Ready: true, Outage: "no disk"}

	for want, s := range map[string]admin.Status{
		"requests for cluster staging are failing: no disk": status(two, outage),
		"requests for all 2 clusters are failing: no disk":  status(outage, outage),

		"2 of 2 API servers ready, the cluster is served, with failover": status(
			cluster(true, upstreams{{State: "READY", Alias: true}, ready, ready})),
		"1 of 1 API server ready, the cluster is served, without failover": status(
			cluster(false, upstreams{ready, {State: "DOWN", Cause: string(cause.Private)}})),
		"2 of 2 API servers ready, the cluster is served, without failover":     status(cluster(false, relayed)),
		"2 of 2 kuberelay hosts ready, the cluster is served, with failover":    status(ofHosts),
		"3 of 3 upstreams ready, all 2 clusters are served, 1 without failover": status(ofHosts, cluster(false, upstreams{ready})),

		"1 of 2 API servers ready, the cluster is served, but has lost failover":          status(lost),
		"3 of 4 API servers ready, all 2 clusters are served, but prod has lost failover": status(lost, two),
		"2 of 4 API servers ready, all 2 clusters are served, but 2 have lost failover":   status(lost, lost),

		"1 of 2 API servers ready, 1 drained, the cluster is served, with failover": status(cluster(true, upstreams{ready, {State: "READY", Draining: true}})),

		"3 of 3 API servers ready, the cluster is served, with failover": status(cluster(true, upstreams{probedAnonymously, ready, ready})),

		"4 of 4 API servers ready, all 2 clusters are served, with failover": refusedReload,

		"2 of 2 API servers ready, the cluster is served, with failover; but the clients of credential ann get 503": unreadable,

		"":                   refusedCredential,
		"cluster prod: down": status(two, admin.ClusterStatus{Name: "prod", Reason: "down", Outage: "down"}),
	} {
		if got := WithProblems(s, time.Now()).Summary; got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}

func TestAnOpenBreakerIsAWarningOnlyIfFailoverIsLost(t *testing.T) {
	for lost, want := range map[bool][]string{false: {"notice upstreams"}, true: {"warning upstreams", "warning failover"}} {
		c := admin.ClusterStatus{Name: "prod", Ready: true, FailoverLost: &lost, Upstreams: []admin.UpstreamStatus{{State: "READY", Breaker: "open"}}}
		var got []string
		for _, p := range WithProblems(admin.Status{Clusters: []admin.ClusterStatus{c}}, time.Now()).Problems {
			got = append(got, p.Severity+" "+p.Check)
		}
		if !slices.Equal(got, want) {
			t.Errorf("lost: %t: got %q, want %q", lost, got, want)
		}
	}
}

func TestACertificateIsAProblemFromWhenItIsDue(t *testing.T) {
	const day = 24 * time.Hour
	now := time.Now()
	for due, want := range map[time.Time]int{now.Add(day): 0, now.Add(-day): 1} {
		s := admin.Status{Certificates: []admin.CertificateStatus{{Kind: admin.CertificateListener, ExpiresAt: now.Add(25 * day), DueAt: due}}}
		if got := WithProblems(s, now).Problems; len(got) != want {
			t.Errorf("due at %v: %+v", due, got)
		}
	}
}
