package diagnosis

import (
	"slices"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/internal/cause"
	"github.com/kuberelay/kuberelay/internal/status/latest"
)

func TestWhatTheLatestRequestsShow(t *testing.T) {
	const s, never = time.Second, time.Hour
	now := time.Now()
	for name, c := range map[string]struct {
		state                      string
		since                      time.Duration
		served, thirdFailure       time.Duration
		othersServed, othersFailed time.Duration
		want                       string
	}{
		"there are none":                     {"READY", never, never, never, never, never, ""},
		"they succeed":                       {"DEGRADED", 5 * s, s, never, never, never, "served"},
		"they did before the checks failed":  {"DEGRADED", 5 * s, 6 * s, never, never, never, ""},
		"they fail":                          {"READY", never, 11 * s, s, never, never, "failed"},
		"they fail since the checks do":      {"DEGRADED", 5 * s, 6 * s, s, 6 * s, never, "failed"},
		"they did before a recovery":         {"READY", 5 * s, never, 6 * s, never, never, ""},
		"they did long ago":                  {"READY", never, never, 121 * s, never, never, ""},
		"one has succeeded since":            {"DEGRADED", never, 20 * s, 30 * s, never, never, "served"},
		"some fail, and some succeed":        {"READY", never, 2 * s, s, never, never, ""},
		"only one client's fail":             {"DEGRADED", never, 60 * s, s, 60 * s, never, "served"},
		"those of a second client fail, too": {"READY", never, 60 * s, s, 60 * s, 5 * s, "failed"},
	} {
		u := admin.UpstreamStatus{State: c.state, Since: now.Add(-c.since)}
		if c.state == "DEGRADED" {
			u.Cause = string(cause.NotReady)
		}
		cluster := admin.ClusterStatus{Ready: true, Failing: true, Upstreams: []admin.UpstreamStatus{u}}
		age := latest.Ages{Served: c.served, ThirdFailure: c.thirdFailure, OthersServed: c.othersServed, OthersFailed: c.othersFailed}
		if got := LatestRequests(cluster, age, now); got != c.want {
			t.Errorf("%s: got %q, want %q", name, got, c.want)
		}
		cluster.Ready = false
		if got := LatestRequests(cluster, age, now); got != "" {
			t.Errorf("%s: got %q without a usable upstream", name, got)
		}
	}
}

func TestCachedReadsDoNotHideTheLossOfEtcd(t *testing.T) {
	const s, never = time.Second, time.Hour
	now := time.Now()
	for name, c := range map[string]struct {
		failing                    bool
		thirdFailure, othersServed time.Duration
		outage                     bool
	}{
		"reads time out":                {true, 70 * s, never, true},
		"few among many cached reads":   {false, 70 * s, never, true},
		"only writes fail":              {true, never, never, true},
		"another client has cache hits": {true, s, s, true},
		"nothing fails":                 {false, never, never, false},
	} {
		for _, why := range []cause.Cause{cause.Etcd, cause.Hanging, cause.HostDegraded} {
			u := admin.UpstreamStatus{State: "DEGRADED", Cause: string(why), Since: now.Add(-never)}
			cluster := admin.ClusterStatus{Ready: true, Failing: c.failing, Upstreams: []admin.UpstreamStatus{u}}
			age := latest.Ages{Served: s, ThirdFailure: c.thirdFailure, OthersServed: c.othersServed, OthersFailed: never}
			cluster.LatestRequests = LatestRequests(cluster, age, now)
			if got := Outage(cluster, nil, Clients{}); (got != "") != c.outage {
				t.Errorf("%s, with the cause %s: the outage is %q", name, why, got)
			}
		}
	}
}

func TestProblemsAgreeWithTheLatestRequests(t *testing.T) {
	degraded := admin.UpstreamStatus{State: "DEGRADED", Cause: string(cause.NotReady)}
	for result, u := range map[string]admin.UpstreamStatus{"served": degraded, "failed": {State: "READY"}} {
		c := admin.ClusterStatus{Ready: true, LatestRequests: result, FailoverLost: new(true), Upstreams: []admin.UpstreamStatus{u}}
		c.Outage = Outage(c, nil, Clients{})
		s := WithProblems(admin.Status{Clusters: []admin.ClusterStatus{c}}, time.Now())
		outage := s.Clusters[0].Outage != ""
		warnsOfNext := slices.ContainsFunc(s.Problems, func(p admin.Problem) bool { return p.Check == "failover" })
		if outage != (result == "failed") || warnsOfNext == outage || s.Problems[0].Severity != Error {
			t.Errorf("%s: the outage is %q, with %+v", result, s.Clusters[0].Outage, s.Problems)
		}
	}
}
