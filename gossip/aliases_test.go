package gossip

import (
	"net"
	"testing"

	"github.com/kuberelay/kuberelay/gossip/transport"
)

func TestDeprecatedNamesAreTheDefaults(t *testing.T) {
	if _, port, err := transport.SplitHostPort("peer.example.org"); err != nil || port != DefaultPort {
		t.Errorf("an address without a port has port %d (%v), want %d", port, err, DefaultPort)
	}
	if got := (Options{}).withDefaults().Resolver; got != Resolver(net.DefaultResolver) {
		t.Errorf("the default resolver is %v", got)
	}
}
