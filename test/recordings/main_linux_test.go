//go:build slow

package recordings

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/kuberelay/kuberelay/cli"
	"github.com/kuberelay/kuberelay/internal/testing/testenv"
)

// TestMain makes the test's binary kuberelay when it is called by that name.
func TestMain(m *testing.M) {
	if filepath.Base(os.Args[0]) == "kuberelay" {
		os.Exit(cli.Run(os.Args, os.Stdout, os.Stderr))
	}
	os.Exit(testenv.Isolate(m).Run())
}

// kuberelay returns the path of the program, in a directory of its own.
func kuberelay(t *testing.T) string {
	self, err := os.Executable()
	check(t, err)
	path := filepath.Join(t.TempDir(), "kuberelay")
	check(t, os.Symlink(self, path))
	return path
}

func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func needProgram(t testing.TB, name string) {
	t.Helper()
	if _, err := exec.LookPath(name); err != nil {
		t.Skipf("%v (Debian: apt-get install %s)", err, name)
	}
}
