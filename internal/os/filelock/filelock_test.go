package filelock

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
)

func TestALockLastsUntilItsFileIsClosed(t *testing.T) {
	path := filepath.Join(t.TempDir(), "lock")
	open := func() *os.File {
		f, err := os.OpenFile(path, os.O_RDWR|os.O_CREATE, 0o600)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { f.Close() })
		return f
	}
	first, second := open(), open()
	if err := Try(first); err != nil {
		t.Fatal(err)
	}
	if err := Try(second); !errors.Is(err, ErrLocked) {
		t.Fatalf("while the file is locked: %v", err)
	}
	first.Close()
	if err := Try(second); err != nil {
		t.Fatalf("after the first is closed: %v", err)
	}
}
