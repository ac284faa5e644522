package setup

import (
	"fmt"
	"maps"
	"path/filepath"
	"strings"
	"testing"

	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/gossip"
)

func TestAHostIsNotAddedBeyondTheLimitOfPeers(t *testing.T) {
	for name, inConfiguration := range map[string]int{"all in the host file": 0, "one in the configuration": 1} {
		t.Run(name, func(t *testing.T) {
			_, first := firstHost(t)
			file := first.Config
			if inConfiguration > 0 {
				edit(t, file, "\ngossip:\n", "\ngossip:\n  peers: [127.0.2.1]\n")
			}
			var peers []config.HostPeer
			for i := range gossip.MaxPeers - inConfiguration - 1 {
				address := fmt.Sprintf("127.0.1.%d", i+1)
				peers = append(peers, config.HostPeer{Name: address, Address: address})
			}
			own := must(config.Load(file)).Host
			must(editPeers(own.Path, func(config.HostPeer) bool { return false }, peers...))
			bundleFor(t, file, "bastion-2") // takes the last place

			before := filesIn(t, filepath.Dir(file))
			for _, replace := range []bool{false, true} {
				bundle, _, err := add(t, AddOptions{Config: file, Name: "bastion-3", Replace: replace})
				if err == nil || !strings.Contains(err.Error(), "at most 64") || bundle != nil {
					t.Fatalf("one host too many: got %d bytes and %v", len(bundle), err)
				}
			}
			if !maps.Equal(before, filesIn(t, filepath.Dir(file))) {
				t.Error("the refused command has changed a file")
			}

			if _, _, err := add(t, AddOptions{Config: file, Name: "bastion-2", Replace: true}); err != nil {
				t.Errorf("replacing a listed host: %v", err)
			}
			if err := RemovePeer(t.Context(), must(config.Load(file)).Host, file, "bastion-2"); err != nil {
				t.Fatal(err)
			}
			bundleFor(t, file, "bastion-3")
			removedElsewhere := map[string]bool{"bastion-3": false}
			bundle, _, err := add(t, AddOptions{Config: file, Name: "bastion-2", Known: removedElsewhere})
			if err != nil {
				t.Fatalf("taking the place of a host that was removed on another host: %v", err)
			}
			must(config.Load(file))
			must(join(t, bundle, t.TempDir()))
		})
	}
}
