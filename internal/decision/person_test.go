package decision

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/gossip"
	"github.com/kuberelay/kuberelay/internal/run/stall"
)

// TestAPersonIsRevokedOnEveryHost: no configuration lists the people of a client, so that the
// decision has to name them.
func TestAPersonIsRevokedOnEveryHost(t *testing.T) {
	open := func() *Store {
		s, err := Open("", nil, stall.Subject{})
		if err != nil {
			t.Fatal(err)
		}
		return s
	}
	here, there := open(), open()
	if err := here.Revoke("dev/corp:ann", time.Time{}, "stolen"); err != nil {
		t.Fatal(err)
	}
	sent := here.Snapshot().Pending
	if len(sent) != 1 || sent[0].Name != "dev/corp:ann" {
		t.Fatalf("sent %+v", sent)
	}
	forged := gossip.Decision{Kind: gossip.Revoke, Target: gossip.ClientID("x"), Name: "dev/corp:ben", On: true}
	there.Settle(append(sent, forged), nil, &Known{})
	if got := there.Revocations(); len(got) != 1 || !got["dev/corp:ann"].IsZero() {
		t.Errorf("revoked there: %v", got)
	}
	if _, ok := there.Revocations()["dev/corp:ann"]; !ok {
		t.Error("ann is not revoked there")
	}
	if err := here.Unrevoke("dev/corp:ann"); err != nil {
		t.Fatal(err)
	}
	lifted := gossip.Decision{Kind: gossip.Revoke, Target: sent[0].Target, Name: sent[0].Name, Counter: 2}
	there.Settle([]gossip.Decision{lifted}, nil, &Known{})
	if got := there.Revocations(); len(got) != 0 {
		t.Errorf("after the revocation was lifted: %v", got)
	}
}

// TestAStateFileOfAnotherHost has a copy of another host's file, as after a new host was made
// from an old one's disk. Who was revoked there is revoked here, until the peers know better.
func TestAStateFileOfAnotherHost(t *testing.T) {
	open := func(path string) *Store {
		t.Helper()
		s, err := Open(path, nil, stall.Subject{})
		if err != nil {
			t.Fatal(err)
		}
		return s
	}
	dir := t.TempDir()
	theirs, ours := filepath.Join(dir, "theirs.json"), filepath.Join(dir, "ours.json")
	there := open(theirs)
	for _, name := range []string{"dev/corp:ann", "dev/corp:ben"} {
		if err := there.Revoke(name, time.Time{}, "left"); err != nil {
			t.Fatal(err)
		}
	}
	sent := there.Snapshot().Pending
	for i := range sent {
		sent[i].Counter, sent[i].By = 7, "node-2"
	}
	there.Settle(sent, nil, &Known{})
	if err := there.Flush(); err != nil {
		t.Fatal(err)
	}
	copied, err := os.ReadFile(theirs)
	if err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(ours, copied, 0o600); err != nil {
		t.Fatal(err)
	}

	here := open(ours)
	if got := here.Revocations(); len(got) != 2 {
		t.Fatalf("revoked here: %v, want both", got)
	}
	if pending := here.Snapshot().Pending; len(pending) != 0 {
		t.Errorf("what the other host had decided is sent again as this one's: %+v", pending)
	}
	lifted := sent[0]
	lifted.On, lifted.Counter = false, 8
	here.Settle([]gossip.Decision{lifted, sent[1]}, nil, &Known{})
	if _, ben := here.Revocations()["dev/corp:ben"]; !ben || len(here.Revocations()) != 1 {
		t.Errorf("when the peers had lifted ann's: %v, want ben's alone", here.Revocations())
	}
}
