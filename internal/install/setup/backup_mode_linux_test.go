package setup

import (
	"io/fs"
	"os"
	"testing"
)

func TestTheBackupOfAPrivateConfigurationIsPrivate(t *testing.T) {
	_, first := firstHost(t)
	second := must(join(t, bundleFor(t, first.Config, "bastion-2"), t.TempDir()))
	for _, mode := range []fs.FileMode{0o644, 0o600} {
		if err := os.Chmod(second.Config, mode); err != nil {
			t.Fatal(err)
		}
		edit(t, first.Config, "\nclients:", "\n# changed\nclients:")
		takeBundle(t, first.Config, second, true)
		if got := must(os.Stat(second.Config + ".before")).Mode(); got != mode {
			t.Errorf("the backup has the mode %v, want %v", got, mode)
		}
	}
}
