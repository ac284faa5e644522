package readiness

import (
	"net"
	"testing"
	"time"
)

func TestClientsReconnectAfterSixSecondsBesideAReadyPeer(t *testing.T) {
	network := &Listener{Addr: &net.TCPAddr{IP: net.IPv4(192, 0, 2, 1)}}
	loopback := &Listener{Addr: &net.TCPAddr{IP: net.IPv4(127, 0, 0, 1)}}
	var r Reconnects
	for _, step := range []struct {
		second   int64
		clusters []string
		want     bool
	}{
		{0, []string{"prod"}, false},
		{5, []string{"prod"}, false},
		{6, []string{"prod", "lab"}, true},
		{7, nil, false},
		{8, []string{"prod"}, false},
		{14, []string{"prod"}, true},
	} {
		now := time.Unix(step.second, 0)
		r.Update(step.clusters, now)
		if got := r.Due(network, "prod", now); got != step.want {
			t.Errorf("second %d: got %v, want %v", step.second, got, step.want)
		}
		if r.Due(loopback, "prod", now) || r.Due(network, "lab", now) {
			t.Errorf("second %d: local clients, or those of another cluster, reconnect", step.second)
		}
	}
}
