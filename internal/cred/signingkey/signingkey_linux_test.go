package signingkey

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"
)

func TestOnlyAnIntactPrivateKeyIsKept(t *testing.T) {
	for name, c := range map[string]struct {
		change func(path string) error
		logged string
	}{
		"untouched":              {func(string) error { return nil }, ""},
		"readable by its group":  {func(path string) error { return os.Chmod(path, 0o640) }, "replaced"},
		"empty":                  {func(path string) error { return os.Truncate(path, 0) }, "replaced"},
		"too long":               {func(path string) error { return os.Truncate(path, 1000) }, "replaced"},
		"overwritten with zeros": {func(path string) error { return os.WriteFile(path, make([]byte, 64), 0o600) }, "replaced"},
		"without a directory":    {func(path string) error { return os.RemoveAll(filepath.Dir(path)) }, "cannot store"},
	} {
		t.Run(name, func(t *testing.T) {
			core, logs := observer.New(zap.DebugLevel)
			path, log := filepath.Join(t.TempDir(), "key"), zap.New(core)
			first := Load(path, log)
			if err := c.change(path); err != nil {
				t.Fatal(err)
			}
			second := Load(path, log)
			if kept := second == first; kept != (c.logged == "") || second == [size]byte{} {
				t.Errorf("the key was kept: %t", kept)
			}
			if lines := logs.All(); len(lines) != min(1, len(c.logged)) || c.logged != "" && !strings.HasPrefix(lines[0].Message, c.logged) {
				t.Errorf("logged %v, want %q", lines, c.logged)
			}
			if stored := Load(path, log) == second; stored == (c.logged == "cannot store") {
				t.Errorf("the new key was stored: %t", stored)
			}
		})
	}
}

func TestWithoutAFileEachKeyIsNew(t *testing.T) {
	if first := Load("", zap.NewNop()); first == Load("", zap.NewNop()) {
		t.Error("two keys are equal")
	}
}

func TestTheKeyInUseIsSavedOnceAtANewPlace(t *testing.T) {
	log := zap.NewNop()
	path := filepath.Join(t.TempDir(), "key")
	Load(path, log) // leaves the key of an earlier process
	f := File{Key: Load("", log)}
	f.SaveAs(path, log)
	if Load(path, log) != f.Key {
		t.Error("the next start gets another key")
	}
	if err := os.Remove(path); err != nil {
		t.Fatal(err)
	}
	f.SaveAs(path, log)
	if Load(path, log) == f.Key {
		t.Error("a deleted key was restored")
	}
}
