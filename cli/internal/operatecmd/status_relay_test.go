package operatecmd

import (
	"strings"
	"testing"

	"github.com/kuberelay/kuberelay/admin"
)

func TestStatusShowsRoutesThroughPeers(t *testing.T) {
	got := statusTable(admin.Status{
		Relay:    &admin.RelayStatus{Error: "address already in use"},
		Clusters: []admin.ClusterStatus{{Name: "prod", Upstreams: []admin.UpstreamStatus{{ID: "a:6443 through bastion-2", Through: "bastion-2"}}}},
		Peers:    []admin.PeerStatus{{Name: "bastion-3", Observations: []admin.ObservationStatus{{Upstream: "a:6443", State: "READY", Through: "bastion-2"}}}},
	}, now, true)
	for _, want := range []string{"a:6443 through bastion-2", "READY through bastion-2", "the relay does not listen: address already in use"} {
		if !strings.Contains(got, want) {
			t.Errorf("no %q in\n%s", want, got)
		}
	}
}
