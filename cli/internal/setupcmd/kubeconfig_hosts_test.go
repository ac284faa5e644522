package setupcmd

import (
	"testing"

	"github.com/kuberelay/kuberelay/config"
)

func TestTheURLOfAHostThatHasNotAdvertisedOne(t *testing.T) {
	own, peer := &config.Host{Name: "one", Address: "fd00::1"}, config.HostPeer{Name: "fd00::2", Address: "10.0.0.2"}
	for advertised, want := range map[string]string{
		"https://one:8444":       "https://[fd00::2]:8444",
		"https://one":            "https://[fd00::2]",
		"https://[fd00::1]:8444": "https://10.0.0.2:8444",
		"https://one.vpn:8444":   "",
	} {
		if got := urlAtPeer(advertised, own, peer); got != want {
			t.Errorf("%s: got %q, want %q", advertised, got, want)
		}
	}
}
