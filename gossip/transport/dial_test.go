package transport

import (
	"net/netip"
	"testing"
	"time"
)

func TestOnlyAllowedNetworksAreDialled(t *testing.T) {
	tr, _ := listen(t)
	peer, _ := listen(t)
	for network, want := range map[string]bool{"127.0.0.1/32": true, "127.0.0.2/32": false} {
		tr.allowed.Set([]netip.Prefix{netip.MustParsePrefix(network)})
		conn, err := tr.DialTimeout(peer.Addresses().Advertise.String(), time.Minute)
		if err == nil {
			_ = conn.Close()
		}
		if connected := err == nil; connected != want {
			t.Errorf("with %s allowed: error %v, want a connection: %v", network, err, want)
		}
	}
}
