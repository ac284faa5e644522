//go:build unix

package filelock

import (
	"errors"
	"os"
	"testing"
)

func TestASharedDirectoryCannotBeLockedExclusively(t *testing.T) {
	dir := t.TempDir()
	f, err := os.Open(dir)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	ShareDirectory(dir + "/missing")()
	unlock := ShareDirectory(dir)
	if err := Try(f); !errors.Is(err, ErrLocked) {
		t.Errorf("while it is shared: %v", err)
	}
	unlock()
	if err := Try(f); err != nil {
		t.Errorf("afterwards: %v", err)
	}
}
