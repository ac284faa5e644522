package peering

import (
	"encoding/json"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/gossip"
	"github.com/kuberelay/kuberelay/internal/decision"
)

func TestTheRevocationsOfABackupReachPeersAndUndoNoLaterLift(t *testing.T) {
	n := newNetwork(t)
	path := filepath.Join(t.TempDir(), "state.json")
	n.stateFiles = map[string]string{"a": path}
	a := n.host("a")

	backup := decision.State{Version: 1, Recorded: time.Now().Add(-time.Hour)}
	for _, name := range []string{"bob", "carol", "dave"} {
		backup.Revoked = append(backup.Revoked, decision.Revocation{Client: name})
	}
	backup.Mesh = []gossip.Decision{unnamed("bob", true, 1), unnamed("carol", true, 2)}
	backup.Pending = []gossip.Decision{{Kind: gossip.Revoke, Target: gossip.ClientID("dave"), Name: "dave", On: true}}
	raw, err := json.Marshal(backup)
	if err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(path, raw, 0o600); err != nil {
		t.Fatal(err)
	}
	a.deciding.Lock() // as in a daemon: a concurrent exchange would lose the pending revocation
	a.store.AdoptBackup()
	a.deciding.Unlock()
	a.exchange()

	b := n.host("b", saved([]gossip.Decision{unnamed("carol", false, 3)}))
	for _, h := range []*host{a, b} {
		h.await("all revocations but the lifted one", func() bool {
			_, bob := h.store.Revocations()["bob"]
			return bob && h.store.IsRevoked("dave") && len(h.store.Revocations()) == 2 && !h.store.IsRevoked("carol")
		})
	}
}
