package cli

import (
	"strings"
	"testing"

	"github.com/kuberelay/kuberelay/admin"
)

func TestDrainNamesTheAddressesThatStillLeadToTheServer(t *testing.T) {
	for state, warns := range map[string]bool{"READY": true, "DOWN": false} {
		status := admin.Status{Clusters: []admin.ClusterStatus{{Name: "prod", Upstreams: []admin.UpstreamStatus{
			{ID: "127.0.0.1:6443", State: "READY", Alias: true}, {ID: "a:6443", State: state, Draining: true}, {ID: "b:6443", State: "READY"},
		}}}}
		got := newOperated(t, status, nil).execute(t, "drain", "prod", "a:6443")
		if got.code != 0 || strings.Contains(got.stderr, "through 127.0.0.1:6443. ") != warns {
			t.Errorf("the server is %s: %+v", state, got)
		}
	}
}
