package fileperm_test

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/kuberelay/kuberelay/internal/os/fileperm"
)

func TestASecretIsReplacedAsAWhole(t *testing.T) {
	dir := t.TempDir()
	path := filepath.Join(dir, "token")
	for _, content := range []string{"first", "second"} {
		if err := fileperm.WriteSecret(path, []byte(content)); err != nil {
			t.Fatal(err)
		}
		if got, err := fileperm.ReadSecret(path, 100); err != nil || string(got) != content {
			t.Errorf("%q, %v, want %q in a file for its owner alone", got, err, content)
		}
	}
	if err := errors.Join(os.Remove(path), os.Mkdir(path, 0o700)); err != nil {
		t.Fatal(err)
	}
	if fileperm.WriteSecret(path, nil) == nil {
		t.Error("a directory is replaced")
	}
	if left, err := os.ReadDir(dir); err != nil || len(left) != 1 {
		t.Errorf("%v, %v, want nothing left of the file that failed", left, err)
	}
	if err := fileperm.WriteSecret(filepath.Join(path, "missing", "token"), nil); !errors.Is(err, os.ErrNotExist) {
		t.Errorf("%v, want that there is no such directory", err)
	}
}
