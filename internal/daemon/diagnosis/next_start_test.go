package diagnosis_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/internal/daemon/diagnosis"
)

func TestOnlyConfiguredServersOfTwoClustersPreventTheNextStart(t *testing.T) {
	type servers = []admin.UpstreamStatus
	own := func(source string) admin.UpstreamStatus { return admin.UpstreamStatus{Source: source, State: "READY"} }
	foreign := func(source string) admin.UpstreamStatus {
		return admin.UpstreamStatus{Source: source, State: "MISCONFIGURED", Reason: "belongs to another cluster: the UID differs"}
	}
	relayed := foreign("flag")
	relayed.Through = "peer"
	for name, test := range map[string]struct {
		servers servers
		want    bool
	}{
		"a listed server differs":           {servers{own("kubeconfig"), foreign("flag")}, true},
		"the kubeconfig's server differs":   {servers{foreign("kubeconfig"), own("flag")}, true},
		"a discovered server differs":       {servers{own("kubeconfig"), own("flag"), foreign("discovered")}, false},
		"a route through a peer differs":    {servers{own("kubeconfig"), relayed}, false},
		"no servers are listed":             {servers{own("kubeconfig"), foreign("kubeconfig")}, false},
		"all configured servers have moved": {servers{foreign("kubeconfig"), foreign("flag"), own("discovered")}, false},
	} {
		s := admin.Status{Clusters: []admin.ClusterStatus{{Name: "prod", Ready: true, Upstreams: test.servers}}}
		if got := fmt.Sprint(diagnosis.Problems(s, time.Now())); strings.Contains(got, "next start") != test.want {
			t.Errorf("%s: got %s, want a warning: %t", name, got, test.want)
		}
	}
}
