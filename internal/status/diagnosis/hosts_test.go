package diagnosis

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/internal/cause"
)

func TestHostsAreNotCalledAPIServers(t *testing.T) {
	for state, ready := range map[string]bool{"DEGRADED": true, "DOWN": false, "MISCONFIGURED": false} {
		for _, why := range []cause.Cause{cause.HostStopping, cause.NotReady, cause.Timeout, cause.Reset, cause.Unauthorized, "of-a-later-release"} {
			u := admin.UpstreamStatus{ID: "a:8443", State: state, Cause: string(why), Reason: "its text"}
			c := admin.ClusterStatus{Ready: ready, Reason: "its text", ViaHosts: true, Upstreams: []admin.UpstreamStatus{u}}
			got := fmt.Sprint(WithProblems(admin.Status{Clusters: []admin.ClusterStatus{c}}, time.Now()).Problems)
			if strings.Contains(got, "API server") || strings.Contains(got, "etcd") || !strings.Contains(got, "its text") {
				t.Errorf("%s, %s: %s", state, why, got)
			}
		}
	}
}

func TestTheOnlyHostOfAnInstallationNeedsNoRelay(t *testing.T) {
	s := admin.Status{Relay: new(admin.RelayStatus), Peers: []admin.PeerStatus{{Name: "a", Self: true, State: admin.PeerAlive}}}
	if got := Problems(s, time.Now()); len(got) > 0 {
		t.Errorf("got %+v", got)
	}
}
