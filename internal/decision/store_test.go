package decision

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"github.com/kuberelay/kuberelay/gossip"
	"github.com/kuberelay/kuberelay/internal/run/stall"
)

func openStore(t *testing.T, path string) *Store {
	t.Helper()
	i, err := Open(path, zap.NewNop(), stall.Subject{})
	if err != nil {
		t.Fatal(err)
	}
	return i
}

func TestDecisionsSurviveARestart(t *testing.T) {
	path := filepath.Join(t.TempDir(), "state.json")
	until := time.Now().Add(time.Hour).Truncate(time.Second)
	first := openStore(t, path)
	for _, err := range []error{
		first.Drain("prod", "10.0.0.1:6443", true),
		first.Drain("prod", "10.0.0.2:6443", true),
		first.Drain("prod", "10.0.0.2:6443", false),
		first.Revoke("alice", time.Time{}, "laptop stolen"),
		first.Revoke("bob", until, ""),
		first.Revoke("carol", time.Time{}, ""),
		first.Unrevoke("carol"),
	} {
		if err != nil {
			t.Fatal(err)
		}
	}
	again := openStore(t, path)
	if !again.IsDrained("prod", "10.0.0.1:6443") || again.IsDrained("prod", "10.0.0.2:6443") || again.IsDrained("other", "10.0.0.1:6443") {
		t.Errorf("drained: %+v", again.state.Drained)
	}
	revoked := again.Revocations()
	if len(revoked) != 2 || !revoked["alice"].IsZero() || !revoked["bob"].Equal(until) {
		t.Errorf("revoked: %v, want alice without an end and bob until %v", revoked, until)
	}
	elsewhere := gossip.Decision{Kind: gossip.Revoke, Target: gossip.ClientID("dave"), On: true}
	again.Settle([]gossip.Decision{elsewhere}, nil, &Known{})
	for name, want := range map[string]bool{"alice": true, "bob": true, "carol": false, "dave": true, "erin": false} {
		if got := again.IsRevoked(name); got != want {
			t.Errorf("%s is revoked: %t, want %t", name, got, want)
		}
	}
	if info, err := os.Stat(path); err != nil || info.Mode().Perm() != 0o600 {
		t.Errorf("the file: %v, %v; want mode 0600", info.Mode(), err)
	}
}

func TestExpiredRevocationsAreForgotten(t *testing.T) {
	path := filepath.Join(t.TempDir(), "state.json")
	i := openStore(t, path)
	if err := i.Revoke("alice", time.Now().Add(-time.Second), ""); err != nil {
		t.Fatal(err)
	}
	if err := i.Revoke("bob", time.Time{}, ""); err != nil {
		t.Fatal(err)
	}
	if revoked := openStore(t, path).Revocations(); len(revoked) != 1 {
		t.Errorf("revoked: %v, want bob alone", revoked)
	}
}

// A damaged file must not let revoked clients back in.
func TestAnUnreadableStateFileIsAnError(t *testing.T) {
	for name, content := range map[string]string{
		"not JSON":           "{",
		"of another version": `{"version": 2}`,
		"without a version":  `{}`,
		"truncated":          `{"version": 1, "revoked": [{"client": "al`,
	} {
		t.Run(name, func(t *testing.T) {
			path := filepath.Join(t.TempDir(), "state.json")
			if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
				t.Fatal(err)
			}
			if _, err := Open(path, zap.NewNop(), stall.Subject{}); err == nil || !strings.Contains(err.Error(), path) {
				t.Errorf("error %v, want one that names the file", err)
			}
		})
	}
	t.Run("writable by others", func(t *testing.T) {
		path := filepath.Join(t.TempDir(), "state.json")
		if err := errors.Join(os.WriteFile(path, []byte(`{"version": 1}`), 0o600), os.Chmod(path, 0o666)); err != nil {
			t.Fatal(err)
		}
		if _, err := Open(path, zap.NewNop(), stall.Subject{}); err == nil || !strings.Contains(err.Error(), "run chmod go-w "+path) {
			t.Errorf("error %v, want one about the mode", err)
		}
	})
	t.Run("a directory", func(t *testing.T) {
		if _, err := Open(t.TempDir(), zap.NewNop(), stall.Subject{}); err == nil {
			t.Error("no error")
		}
	})
}

// A revocation takes effect even if it cannot be saved; lifting one does not.
func TestDecisionsThatCannotBeSaved(t *testing.T) {
	directory := filepath.Join(t.TempDir(), "gone")
	i := openStore(t, filepath.Join(directory, "state.json"))
	if err := i.Revoke("alice", time.Time{}, ""); !errors.Is(err, ErrNotSaved) || !strings.Contains(err.Error(), "stateFile") {
		t.Errorf("error %v, want one about the state file", err)
	}
	if err := i.Unrevoke("alice"); err == nil || errors.Is(err, ErrNotSaved) {
		t.Errorf("lifting it: error %v, want one that says that it was not applied", err)
	}
	if revoked := i.Revocations(); len(revoked) != 1 {
		t.Errorf("revoked: %v, want alice", revoked)
	}
	if err := os.Mkdir(directory, 0o700); err != nil {
		t.Fatal(err)
	}
	if err := i.Revoke("alice", time.Time{}, ""); err != nil {
		t.Fatal(err)
	}
	left, err := os.ReadDir(directory)
	if err != nil || len(left) != 1 {
		t.Errorf("%d files in the directory, want the state file alone (%v)", len(left), err)
	}
}

func TestDecisionsInEffectAreLoggedAtStart(t *testing.T) {
	core, logs := observer.New(zap.InfoLevel)
	s, err := Open("", zap.New(core), stall.Subject{})
	if err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(
		s.Revoke("alice", time.Now().Add(time.Hour), "stolen"), s.Drain("prod", "10.0.0.1:6443", true, firstKey),
	); err != nil {
		t.Fatal(err)
	}
	s.Log()
	if n := logs.FilterField(zap.String("client", "alice")).FilterField(zap.String("reason", "stolen")).Len(); n != 1 {
		t.Errorf("%d lines about alice, want one", n)
	}
	if n := logs.FilterField(zap.String("upstream", "10.0.0.1:6443")).Len(); n != 1 {
		t.Errorf("%d lines about the drained server, want one", n)
	}
	if got := s.KeyOf("prod", "10.0.0.1:6443"); got != firstKey {
		t.Errorf("the drained server is known as %q, want %q", got, firstKey)
	}
	if got := s.KeyOf("prod", "10.0.0.2:6443"); got != "" {
		t.Errorf("a server that is not drained is known as %q", got)
	}
}
