//go:build unix

package source

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/kuberelay/kuberelay/internal/trusted"
)

// Whoever can write its directory could create it between the check and the run.
func TestTheDirectoryOfAMissingPluginCounts(t *testing.T) {
	dir := t.TempDir()
	plugin := filepath.Join(dir, "plugin")
	if err := errors.Join(trustProgram(plugin), os.Chmod(dir, 0o777), os.Chmod(filepath.Dir(dir), 0o755)); err != nil {
		t.Fatal(err)
	}
	if err := trustProgram(plugin); !errors.As(err, new(*trusted.Error)) {
		t.Errorf("%v, want it refused", err)
	}
}
