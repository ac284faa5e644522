//go:build unix

package testenv

import (
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/kuberelay/kuberelay/internal/os/fileperm"
)

func TestMain(m *testing.M) { os.Exit(Isolate(m).Run()) }

func TestTheUsersSettingsDoNotReachTests(t *testing.T) {
	dir := t.TempDir()
	for _, umask := range []string{"002", "077"} {
		cmd := exec.Command("sh", "-c", `umask $1 && chmod 775 . && cp "$2" test && exec ./test -test.v -test.run=^TestIsolated`, "sh", umask, Executable())
		cmd.Dir = dir
		cmd.Env = append(os.Environ(), "TMPDIR="+dir, "GOTMPDIR="+dir, "HOME="+dir, "KUBECONFIG=mine", "HTTPS_PROXY=mine", "http_proxy=mine")
		if out, err := cmd.CombinedOutput(); err != nil || !strings.Contains(string(out), "--- PASS") {
			t.Errorf("umask %s: %v\n%s", umask, err, out)
		}
	}
}

func TestIsolatedEvenWithANameThatMakesTheTemporaryDirectoryAsLongAsItCanBe(t *testing.T) {
	dir := t.TempDir()
	if info, err := os.Stat(dir); err != nil || info.Mode().Perm() != 0o755 {
		t.Errorf("the temporary directory is %v, %v, want the mode 0755", info, err)
	}
	l, err := net.Listen("unix", filepath.Join(dir, "admin.sock"))
	if err != nil {
		t.Fatal(err)
	}
	l.Close()
	for _, name := range []string{"KUBECONFIG", "HTTPS_PROXY", "http_proxy"} {
		if _, found := os.LookupEnv(name); found {
			t.Errorf("%s is set", name)
		}
	}
	if _, err := os.Stat(filepath.Join(os.Getenv("HOME"), "test")); err == nil {
		t.Error("the home directory is the user's")
	}
	if err := fileperm.Program(Executable()); err != nil {
		t.Error(err)
	}
}
