package operatecmd

import (
	"strings"
	"testing"

	"github.com/kuberelay/kuberelay/admin"
)

func TestStatusShowsEachHostsLatency(t *testing.T) {
	s := admin.Status{Clusters: []admin.ClusterStatus{
		{Name: "prod", Policy: sticky, Upstreams: []admin.UpstreamStatus{{ID: "near", HostLatency: 7.5}, {ID: "far", HostLatency: 302.4}, {ID: "old"}}},
		{Name: "lab", Reason: "none"},
	}}
	got := strings.Join(strings.Fields(statusTable(s, now, false)), " ")
	for _, want := range []string{
		"LATENCY HOST-LATENCY VERSION", "- 7.5ms - - prod far", "- 302ms - - prod old", "0 - - - - lab" + strings.Repeat(" -", 11) + " none",
		"prefers one with a clearly lower HOST-LATENCY",
	} {
		if !strings.Contains(got, want) {
			t.Errorf("no %q in\n%s", want, got)
		}
	}
	s.Clusters[0].Upstreams = s.Clusters[0].Upstreams[2:]
	if got := statusTable(s, now, false); strings.Contains(got, "HOST-LATENCY") {
		t.Errorf("without a known latency:\n%s", got)
	}
}
