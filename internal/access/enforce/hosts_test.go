package enforce

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/kuberelay/kuberelay/config"
	"github.com/kuberelay/kuberelay/internal/peering"
)

func TestHostsThatWereAddedSinceTheLastReloadCanBeRemoved(t *testing.T) {
	loaded := &config.Host{Path: filepath.Join(t.TempDir(), "host.yaml"), Peers: []config.HostPeer{{Name: "b", Address: "192.0.2.2"}}}
	want := []peering.Added{{Node: "b", Name: "b", Address: "192.0.2.2"}}
	if diff := cmp.Diff(want, AddedHosts(loaded)); diff != "" {
		t.Errorf("without a readable file (-want +got):\n%s", diff)
	}
	text := "name: a\naddress: 192.0.2.1\npeers: [{name: b, address: 192.0.2.2}, {name: c, address: 192.0.2.3}]\n"
	if err := os.WriteFile(loaded.Path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	want = append(want, peering.Added{Node: "c", Name: "c", Address: "192.0.2.3"})
	if diff := cmp.Diff(want, AddedHosts(loaded)); diff != "" {
		t.Errorf("after hosts add (-want +got):\n%s", diff)
	}
}
