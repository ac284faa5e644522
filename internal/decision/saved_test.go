package decision

import (
	"context"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"go.uber.org/zap"

	"github.com/kuberelay/kuberelay/gossip"
	"github.com/kuberelay/kuberelay/internal/run/stall"
)

func TestPeersAreSavedOnlyOnceTheFileIsWritten(t *testing.T) {
	path := filepath.Join(t.TempDir(), "missing", "state.json")
	s, err := Open(path, zap.NewNop(), stall.Subject{})
	if err != nil {
		t.Fatal(err)
	}
	over, cancel := context.WithCancel(t.Context())
	cancel()
	peers := []gossip.KnownPeer{{Name: "b", Address: "10.1.0.2:7946", Services: map[string]string{"people": "https://b"}}}
	if s.RememberPeers(peers); s.Flush() == nil || s.AwaitSaved(over) {
		t.Error("the state counts as saved without its directory")
	}
	if err := os.Mkdir(filepath.Dir(path), 0o700); err != nil {
		t.Fatal(err)
	}
	if err := s.Flush(); err != nil || !s.AwaitSaved(over) {
		t.Errorf("the state does not count as saved: %v", err)
	}
	if got, err := ReadState(path); err != nil || !slices.EqualFunc(got.Peers, peers, gossip.KnownPeer.Equal) {
		t.Errorf("%+v, %v", got.Peers, err)
	}
}
