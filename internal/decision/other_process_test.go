package decision

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/gossip"
)

// sharingAFile returns two stores that have read one state file, in which eve is revoked.
func sharingAFile(t *testing.T) (s, other *Store) {
	t.Helper()
	path := filepath.Join(t.TempDir(), "state.json")
	must(t, openStore(t, path).Revoke("eve", time.Time{}, ""))
	return openStore(t, path), openStore(t, path)
}

func TestTheDecisionsOfAnotherProcessAreNotOverwritten(t *testing.T) {
	for name, decide := range map[string]func(*Store) error{
		"a revocation":        func(s *Store) error { return s.Revoke("ann", time.Time{}, "") },
		"a lifted revocation": func(s *Store) error { return s.Unrevoke("eve") },
		"a drain":             func(s *Store) error { return s.Drain("prod", "a", true) },
		"a drained host": func(s *Store) error {
			_, err := s.DrainHost(true)
			return err
		},
		"an approval": func(s *Store) error {
			return s.Grant(gossip.Decision{Kind: gossip.Grant, Target: "t", On: true, Request: "1", Until: time.Now().Add(time.Hour)})
		},
	} {
		t.Run(name, func(t *testing.T) {
			s, other := sharingAFile(t)
			must(t, decide(other))
			if err := s.Revoke("bob", time.Time{}, ""); !errors.Is(err, ErrNotSaved) || !s.IsRevoked("bob") {
				t.Errorf("Revoke() = %v, want a revocation that applies and is not saved", err)
			}
			if err := s.Unrevoke("bob"); err == nil || !s.IsRevoked("bob") {
				t.Errorf("Unrevoke() = %v, want an error and no change", err)
			}
			s.KeepNotices([]byte("[]"))
			if _, err := s.Keep(); err == nil || !strings.Contains(err.Error(), "another kuberelay") {
				t.Errorf("Keep() = %v, want it to name the other process", err)
			}
			if restored, err := other.Keep(); restored || err != nil {
				t.Errorf("the other process finds its file changed: %v, %v", restored, err)
			}

			must(t, os.Remove(s.path))
			if _, err := s.Keep(); err != nil || !openStore(t, s.path).IsRevoked("bob") {
				t.Errorf("once the file is deleted: Keep() = %v, want the revocation saved", err)
			}
		})
	}
}

// The previous process may write the file once more while its last requests finish.
func TestANewerFileWithoutNewDecisionsDoesNotPreventSaving(t *testing.T) {
	for name, write := range map[string]func(*Store) error{
		"it has other notices": func(s *Store) error {
			s.KeepNotices([]byte("[]"))
			return s.Flush()
		},
		"it has the same revocation": func(s *Store) error { return s.Revoke("bob", time.Time{}, "") },
	} {
		t.Run(name, func(t *testing.T) {
			s, previous := sharingAFile(t)
			must(t, write(previous))
			must(t, s.Revoke("bob", time.Time{}, ""))
			must(t, s.Unrevoke("eve"))
			if next := openStore(t, s.path); !next.IsRevoked("bob") || next.IsRevoked("eve") {
				t.Errorf("after a restart, revoked: %v", next.Revocations())
			}
		})
	}
}

func TestTheAdviceToRestartWarnsOfUnsavedDecisions(t *testing.T) {
	s := openStore(t, filepath.Join(t.TempDir(), "state.json"))
	other, _ := sharingAFile(t)
	must(t, os.Rename(other.path, s.path))
	if err := s.Revoke("bob", time.Time{}, ""); !errors.Is(err, ErrNotSaved) {
		t.Fatalf("Revoke() = %v, want %v", err, ErrNotSaved)
	}
	if _, err := s.Keep(); err == nil || !strings.Contains(err.Error(), "repeat its unsaved decisions") {
		t.Errorf("Keep() = %v, want it to say what a restart loses", err)
	}
	if next := openStore(t, s.path); !next.IsRevoked("eve") || next.IsRevoked("bob") {
		t.Errorf("after a restart, revoked: %v, want only eve", next.Revocations())
	}
}
