package daemon

import (
	"strings"
	"testing"

	"github.com/kuberelay/kuberelay/admin"
	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/gossip"
)

func TestHostNamesAreThoseOfThisHostOnly(t *testing.T) {
	got := strings.Join(hostNames(&config.Configuration{
		Admin:  admin.Config{Address: "admin:9801"},
		Gossip: gossip.Config{NodeName: "node", BindAddress: ":7946", AdvertiseAddress: "gossip", Peers: []string{"peer"}},
		Host:   &config.Host{Name: "own", Peers: []config.HostPeer{{Name: "peer"}}},
		Listeners: []config.Listener{
			{Address: "bound:8443", SharedName: "shared:443", Hosts: []string{"alias"}, AdvertiseURL: "https://advertised:8443"},
			{Address: "unix:///run/sock"}, {Address: "unix:@abstract"}, {Address: "systemd:kubectl"},
		},
	}), " ")
	if want := "admin node gossip own bound shared alias advertised"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
