package decision

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

func TestTheStateFileIsWrittenAnewFromMemory(t *testing.T) {
	for name, c := range map[string]struct {
		happens func(path string) error
		failure string
	}{
		"deleted":               {os.Remove, ""},
		"emptied":               {func(path string) error { return os.Truncate(path, 0) }, ""},
		"replaced by a backup":  {func(path string) error { return os.WriteFile(path, []byte(`{"version": 1}`), 0o600) }, ""},
		"opened to others":      {func(path string) error { return os.Chmod(path, 0o666) }, ""},
		"without its directory": {func(path string) error { return os.RemoveAll(filepath.Dir(path)) }, "create it"},
		"written by the next process": {func(path string) error {
			return openStore(t, path).Revoke("bob", time.Time{}, "")
		}, "another kuberelay"},
	} {
		t.Run(name, func(t *testing.T) {
			path := filepath.Join(t.TempDir(), "state.json")
			if err := openStore(t, path).Revoke("alice", time.Time{}, ""); err != nil {
				t.Fatal(err)
			}
			s := openStore(t, path)
			if restored, err := s.Keep(); restored || errors.Join(err, c.happens(path)) != nil {
				t.Fatalf("before: Keep() = %v, %v", restored, err)
			}
			restored, err := s.Keep()
			if c.failure != "" {
				if restored || err == nil || !strings.Contains(err.Error(), c.failure) {
					t.Errorf("Keep() = %v, %v, want %q", restored, err, c.failure)
				}
				return
			}
			if !restored || err != nil || !openStore(t, path).IsRevoked("alice") {
				t.Errorf("Keep() = %v, %v, and a restart lifts the revocation", restored, err)
			}
		})
	}
}
