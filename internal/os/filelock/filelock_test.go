package filelock

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"runtime"
	"testing"
	"time"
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

func TestWaitLocksTheFileThatIsAtThePath(t *testing.T) {
	path, opened := filepath.Join(t.TempDir(), "lock"), 0
	open := func() (*os.File, error) { return os.Open(path) }
	if _, err := Wait(t.Context(), 0, open); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("without a file: %v", err)
	}
	f, err := Wait(t.Context(), 0, func() (*os.File, error) {
		if opened++; opened == 1 && runtime.GOOS != "windows" {
			defer os.Remove(path) // as the previous holder does
		}
		return os.Create(path)
	})
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := Wait(ended, time.Hour, open); !errors.Is(err, ErrLocked) {
		t.Errorf("while the file is locked: %v", err)
	}
}
