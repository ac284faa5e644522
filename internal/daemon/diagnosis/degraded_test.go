package diagnosis

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/health"
)

func TestTheRemedyForDegradedServersFollowsTheirReason(t *testing.T) {
	for want, result := range map[string]health.Result{
		"etcd":     {Code: 500, FailedChecks: []string{"etcd"}},
		"KMS":      {Code: 500, FailedChecks: []string{"kms-providers"}},
		"log":      {Code: 500, FailedChecks: []string{"informer-sync"}},
		"https://": {Code: 400},
	} {
		result.Kind = health.NotReady
		u := admin.UpstreamStatus{URL: "http://a:6443", State: "DEGRADED", Reason: result.Reason("/readyz")}
		c := admin.ClusterStatus{Ready: true, Upstreams: []admin.UpstreamStatus{u}}
		got := Problems(admin.Status{Clusters: []admin.ClusterStatus{c}}, time.Now())[0].Remedy
		if !strings.Contains(got, want) || strings.Contains(got, "etcd") != (want == "etcd") {
			t.Errorf("%s: %q, want %q", u.Reason, got, want)
		}
	}
}

func TestHostsAreNotCalledAPIServers(t *testing.T) {
	for state, ready := range map[string]bool{"DEGRADED": true, "DOWN": false, "MISCONFIGURED": false} {
		u := admin.UpstreamStatus{ID: "a:8443", State: state, Reason: "the host is stopping"}
		c := admin.ClusterStatus{Ready: ready, ViaHosts: true, Upstreams: []admin.UpstreamStatus{u}}
		got := fmt.Sprint(Problems(admin.Status{Clusters: []admin.ClusterStatus{c}}, time.Now()))
		if strings.Contains(got, "API server") || strings.Contains(got, "etcd") || !strings.Contains(got, "kuberelay host") {
			t.Errorf("%s: %s", state, got)
		}
	}
}
