package cli

import (
	"net"
	"path/filepath"
	"testing"

	"github.com/kuberelay/kuberelay/admin"
)

func TestARefusalOfAPassthroughListenerDoesNotStarveTheWatchdog(t *testing.T) {
	refusing := &net.UnixAddr{Net: "unix", Name: filepath.Join(t.TempDir(), "none")}
	for mode, alive := range map[string]bool{"shared": false, "passthrough": true, "connect": true} {
		s := stub{
			status:    admin.Status{Listeners: []admin.ListenerStatus{{Name: "only", Mode: mode}}},
			addresses: map[string]net.Addr{"only": refusing},
		}
		if err := (liveness{s}).check(t.Context()); (err == nil) != alive {
			t.Errorf("with mode %s, the check returns %v", mode, err)
		}
	}
}

func TestAPassthroughListenerDoesNotHideThatNoListenerResponds(t *testing.T) {
	refusing := &net.UnixAddr{Net: "unix", Name: filepath.Join(t.TempDir(), "none")}
	s := stub{
		status:    admin.Status{Listeners: []admin.ListenerStatus{{Name: "nodes", Mode: "passthrough"}, {Name: "people", Mode: "shared"}}},
		addresses: map[string]net.Addr{"nodes": refusing, "people": refusing},
	}
	if err := (liveness{s}).check(t.Context()); err == nil {
		t.Error("the check passes")
	}
}
