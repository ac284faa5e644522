package fileperm

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"testing"
)

func TestWhoCanWriteAPath(t *testing.T) {
	dir, err := os.MkdirTemp("/tmp", "kr") // others must be able to reach it
	if err != nil {
		t.Fatal(err)
	}
	defer os.RemoveAll(dir)
	path, link := filepath.Join(dir, "file"), filepath.Join(t.TempDir(), "link")
	f, _ := os.Create(path)
	defer f.Close()
	os.Symlink(path, link)
	redirected := fmt.Sprint("/dev/fd/", f.Fd())
	for _, c := range []struct {
		dir, file os.FileMode
		ok        bool
	}{
		{0o755, 0o644, true},
		{0o777 | os.ModeSticky, 0o600, true},
		{0o775, 0o600, false},
		{0o757, 0o600, false},
		{0o755, 0o660, false},
		{0o755, 0o606, false},
	} {
		os.Chmod(dir, c.dir)
		os.Chmod(path, c.file)
		for _, name := range []string{path, link, redirected} {
			if err := ControlledBy(name, 0); (err == nil) != c.ok || errors.Is(err, ErrInherited) {
				t.Errorf("%s, %v in %v: %v", name, c.file, c.dir, err)
			}
		}
	}
	os.Remove(path) // as a shell does with a here-document
	for mode, want := range map[os.FileMode]error{0o600: ErrInherited, 0o666: os.ErrNotExist} {
		f.Chmod(mode)
		if err := ControlledBy(redirected, 0); !errors.Is(err, want) {
			t.Errorf("a deleted file, %v: %v, want %v", mode, err, want)
		}
	}
}
