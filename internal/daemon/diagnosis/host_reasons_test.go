package diagnosis_test

import (
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/internal/daemon/diagnosis"
)

// The status may come from another release, so the reasons are spelled out.
func TestHostsAreDiagnosedFromTheirReasons(t *testing.T) {
	for _, test := range []struct{ state, reason, remedy string }{
		{"DEGRADED", "the host cannot obtain the credential that it uses for this client", "repair the hosts' credential"},
		{"DEGRADED", "the cluster refuses the credential that the host has for this client", "repair the hosts' credential"},
		{"DEGRADED", "none of the host's API servers is READY", "check etcd"},
		{
			"DOWN", "not used while the kubeconfig's server responds: that host has no grant for this client, and so names no cluster",
			"check the kubeconfig's server",
		},
	} {
		host := admin.UpstreamStatus{ID: "a:8443", State: test.state, Reason: test.reason}
		cluster := admin.ClusterStatus{Name: "prod", Ready: true, Upstreams: []admin.UpstreamStatus{host}}
		got := diagnosis.WithProblems(admin.Status{Clusters: []admin.ClusterStatus{cluster}}, time.Now()).Problems
		if !slices.ContainsFunc(got, func(p admin.Problem) bool { return strings.Contains(p.Remedy, test.remedy) }) {
			t.Errorf("%s: got %+v, want the remedy %q", test.reason, got, test.remedy)
		}
	}
}
