package gossip

import (
	"strings"
	"testing"
)

func TestRelayAddresses(t *testing.T) {
	for _, tc := range []struct{ gossip, relay, want string }{
		{"10.1.0.1", "10.1.0.1:7947", ""},
		{"10.1.0.1", "10.1.0.2:7946", ""},
		{"127.0.0.1:0", "127.0.0.1:0", ""},
		{"", "systemd:relay", ""},
		{"", "", "is missing"},
		{"", "10.1.0.1", "want IP:port"},
		{"", "10.1.0.1:7946", "gossip itself uses"},
		{"10.1.0.1:7000", ":7000", "gossip itself uses"},
		{"[::]:7000", "10.1.0.1:7000", "gossip itself uses"},
	} {
		err := Config{BindAddress: tc.gossip, Relay: RelayConfig{tc.relay, "c", "k", "ca"}}.validateRelay()
		if (err == nil) != (tc.want == "") || err != nil && !strings.Contains(err.Error(), tc.want) {
			t.Errorf("%+v: %v", tc, err)
		}
	}
}
