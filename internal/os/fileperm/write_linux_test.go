package fileperm_test

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/kuberelay/kuberelay/internal/os/fileperm"
)

func TestRewriteKeepsOwnerAndMode(t *testing.T) {
	path := filepath.Join(t.TempDir(), "file")
	os.WriteFile(path, nil, 0o700)
	os.Chown(path, 61234, 61235) // only root can
	old, _ := os.Stat(path)
	if err := fileperm.Rewrite(path, []byte("new"), old); err != nil {
		t.Fatal(err)
	}
	if got, _ := os.Stat(path); got.Size() != 3 || got.Mode() != old.Mode() || !fileperm.SameOwner(got, old) {
		t.Errorf("%+v, want the owner and mode of %+v", got.Sys(), old.Sys())
	}
}
