package strictyaml

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/kuberelay/kuberelay/internal/os/bounded"
)

func TestReadFileHasALimit(t *testing.T) {
	path := filepath.Join(t.TempDir(), "file")
	for size, want := range map[int]error{MaxSize: nil, MaxSize + 1: bounded.ErrTooLarge} {
		if err := os.WriteFile(path, make([]byte, size), 0o600); err != nil {
			t.Fatal(err)
		}
		if data, err := ReadFile(path); !errors.Is(err, want) || err == nil && len(data) != size {
			t.Errorf("%d bytes: got %d and %v", size, len(data), err)
		}
	}
}
