package fileperm

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/kuberelay/kuberelay/internal/os/bounded"
)

func TestASecretThatIsTooLargeIsNeitherCutNorReplaced(t *testing.T) {
	path := filepath.Join(t.TempDir(), "image")
	if err := errors.Join(WriteSecret(path, nil), os.Truncate(path, int64(bounded.File)+1)); err != nil {
		t.Fatal(err)
	}
	if _, err := ReadSecret(path, bounded.Token); !errors.Is(err, bounded.ErrTooLarge) {
		t.Errorf("ReadSecret: %v", err)
	}
	if err := WriteSecret(path, []byte("new")); !errors.Is(err, bounded.ErrTooLarge) {
		t.Errorf("WriteSecret: %v", err)
	}
	if info, err := os.Stat(path); err != nil || info.Size() <= int64(bounded.File) {
		t.Errorf("the file was replaced: %v", err)
	}
}
