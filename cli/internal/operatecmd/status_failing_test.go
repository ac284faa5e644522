package operatecmd

import (
	"strings"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/admin"
)

func TestAFailingServerIsShown(t *testing.T) {
	s, now := admin.Status{
		Clusters: []admin.ClusterStatus{{Name: "prod", Ready: true, Upstreams: []admin.UpstreamStatus{{
			ID: "a:6443", State: "READY", Failing: &admin.FailingStatus{Kind: "get secrets\x1b[2J", Code: 500},
		}}}},
		Peers: []admin.PeerStatus{{Name: "bastion-2", Observations: []admin.ObservationStatus{{
			Cluster: "prod", Upstream: "a:6443", State: "READY", Breaker: "open",
		}}}},
	}, time.Now()
	got := statusTable(s, now, true)
	for _, want := range []string{"READY,FAILING", "returned 500 for get secrets", "READY, breaker open"} {
		if !strings.Contains(got, want) || strings.Contains(got, "\x1b") {
			t.Errorf("want %q and no escape sequence in:\n%s", want, got)
		}
	}
}
