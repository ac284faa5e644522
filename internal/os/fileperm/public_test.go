package fileperm_test

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/kuberelay/kuberelay/internal/os/fileperm"
)

func TestFilesThatOthersCanWriteAreRefused(t *testing.T) {
	dir := t.TempDir()
	create := func(name string, mode os.FileMode) string {
		path := filepath.Join(dir, name)
		if err := errors.Join(os.WriteFile(path, nil, 0o600), os.Chmod(path, mode)); err != nil {
			t.Fatal(err)
		}
		return path
	}
	for name, c := range map[string]struct{ path, want string }{
		"everybody may read":  {create("public", 0o644), ""},
		"the group may write": {create("group", 0o664), "(mode 0664)"},
		"a folder":            {dir, "is not a regular file"},
		"missing":             {filepath.Join(dir, "missing"), "no such file"},
	} {
		if err := fileperm.Public(c.path); c.want == "" && err != nil || c.want != "" && (err == nil || !strings.Contains(err.Error(), c.want)) {
			t.Errorf("%s: %v, want %q", name, err, c.want)
		}
	}
	if err := fileperm.Program(filepath.Join(dir, "missing")); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("a program that is missing: %v", err)
	}
	if _, err := fileperm.ReadSecret(filepath.Join(dir, "missing"), 1); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("a secret that is missing: %v", err)
	}
}

// TestFilesWithoutAnOwner: not every file system has one. The mode still counts.
func TestFilesWithoutAnOwner(t *testing.T) {
	for mode, refused := range map[os.FileMode]bool{0o644: false, 0o666: true} {
		info, err := fstest.MapFS{"f": {Mode: mode}}.Stat("f")
		if err != nil {
			t.Fatal(err)
		}
		if err := fileperm.Opened("f", info); (err != nil) != refused {
			t.Errorf("mode %v: %v, want it refused: %t", mode, err, refused)
		}
	}
}
