package cluster

import (
	"slices"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/health"
	"github.com/kuberelay/kuberelay/internal/kube/clusteruid"
	"github.com/kuberelay/kuberelay/internal/status/diagnosis"
	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
	"github.com/kuberelay/kuberelay/internal/testing/testnet"
)

func TestServersWithTheSameReasonAreListedTogether(t *testing.T) {
	server := func(id string, state health.State, reason string) (s health.Status) {
		s.ID, s.State, s.Reason = id, state, reason
		return s
	}
	got := reasons([]health.Status{
		server("a", health.Misconfigured, "wrong CA"), server("b", health.Down, "refused"),
		server("c", health.Misconfigured, "wrong CA"), server("d", health.Down, ""),
	})
	if want := "a, c are MISCONFIGURED (wrong CA); b is DOWN (refused); d is DOWN"; got != want {
		t.Errorf("%q, want %q", got, want)
	}
}

func TestAServerThatAwaitsThePrimaryIsDiagnosedFromTheStatus(t *testing.T) {
	t.Parallel()
	testnet.Test(t, func(t *testing.T) {
		all := servers(t, 2)
		for _, s := range all {
			s.Handle(clusteruid.Path, fakeapi.Text(500, "no"))
		}
		c := run(t, all, frequentProbes)
		const reason = "not used until the kubeconfig's server has shown which cluster this is"
		var status admin.ClusterStatus
		c.await("an upstream has the reason: "+reason, func() bool {
			wait := c.Status()
			status, _ = wait()
			return status.Ready && slices.ContainsFunc(status.Upstreams, func(u admin.UpstreamStatus) bool { return u.Reason == reason })
		})
		want := admin.Problem{
			Severity: diagnosis.Warning, Check: "upstreams", Remedy: "check the kubeconfig's server",
			Cause: "API server " + all[1].Addr + " of cluster test is " + reason,
		}
		got := diagnosis.WithProblems(admin.Status{Clusters: []admin.ClusterStatus{status}}, time.Now()).Problems
		if !slices.Contains(got, want) {
			t.Errorf("got %+v, want %+v", got, want)
		}
	})
}
