package filechange

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/kuberelay/kuberelay/internal/os/bounded"
)

func TestAFileThatIsTooLargeToReadIsNotReplaced(t *testing.T) {
	dir := t.TempDir()
	small := filepath.Join(dir, "small")
	large := filepath.Join(dir, "large")
	write(t, small, "old")
	write(t, large, "")
	if err := os.Truncate(large, int64(bounded.File)+1); err != nil {
		t.Fatal(err)
	}
	var c Change
	err := c.Replace([]Replacement{{Path: small, Content: []byte("new")}, {Path: large, Content: []byte("new")}})
	if !errors.Is(err, bounded.ErrTooLarge) {
		t.Errorf("got %v, want a refusal", err)
	}
	if string(must(os.ReadFile(small))) != "old" || must(os.Stat(large)).Size() <= int64(bounded.File) {
		t.Error("a file was replaced")
	}
}
