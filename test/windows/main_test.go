//go:build wine || windows

package windows

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/kuberelay/kuberelay/internal/testing/fakeapi"
	"github.com/kuberelay/kuberelay/internal/testing/launch"
	"github.com/kuberelay/kuberelay/internal/testing/testenv"
)

func TestMain(m *testing.M) { os.Exit(testenv.Isolate(m).Run()) }

const pods = "/api/v1/namespaces/shop/pods"

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// windowsPath is the name of a file for a Windows program.
func windowsPath(path string) string {
	if runtime.GOOS == "windows" {
		return path
	}
	return "Z:" + strings.ReplaceAll(path, "/", `\`)
}

func program() string { return windowsPath(os.Getenv("KUBERELAY_WINDOWS_BINARY")) }

// patient returns a context that ends a wait for something that never happens.
func patient(t *testing.T) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), 3*time.Minute)
	t.Cleanup(cancel)
	return ctx
}

// command returns a Windows command, under Wine on other systems. It is killed when the test ends.
func command(t *testing.T, args ...string) *exec.Cmd {
	if runtime.GOOS == "windows" {
		cmd := exec.CommandContext(patient(t), args[0], args[1:]...)
		cmd.Env = append(os.Environ(), "SHELL=")
		return cmd
	}
	cmd := exec.CommandContext(patient(t), "wine", args...)
	cmd.Env = []string{"PATH=" + os.Getenv("PATH"), "HOME=" + t.TempDir(), "WINEPREFIX=" + os.Getenv("WINEPREFIX"), "WINEDEBUG=-all"}
	return cmd
}

// kubeconfig returns the flag with a server's kubeconfig, in which paths are those of Windows.
func kubeconfig(t *testing.T, s *fakeapi.Server) string {
	path := s.Kubeconfig("token")
	text, err := os.ReadFile(path)
	check(t, err)
	check(t, os.WriteFile(path, []byte(strings.ReplaceAll(string(text), filepath.Dir(path)+string(filepath.Separator), "")), 0o600))
	return "--kubeconfig=" + windowsPath(path)
}

// start starts kuberelay, with a further variable unless that is empty.
func start(t *testing.T, variable string, args ...string) *launch.Process {
	t.Helper()
	cmd := command(t, append([]string{program()}, args...)...)
	cmd.Env = append(cmd.Env, strings.Fields(variable)...)
	p, err := launch.Start(cmd)
	check(t, err)
	t.Cleanup(func() {
		if _ = p.Wait(); t.Failed() {
			t.Logf("kuberelay %s\n%s%s", args[0], p.Stdout, p.Stderr)
		}
	})
	return p
}
