// Package testenv makes tests independent of the account and the machine on which they run.
package testenv

import (
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
)

// Tests are a package's tests, usually a *testing.M.
type Tests interface{ Run() int }

// Isolate returns tests that run with the umask 022, a short TMPDIR, an empty home directory, and
// none of the user's settings for proxies, Kubernetes and systemd. Call it in TestMain.
func Isolate(tests Tests) Tests { return isolated{tests} }

type isolated struct{ tests Tests }

// userSetting matches the variables that change what kuberelay, its libraries or a shell does.
var userSetting = regexp.MustCompile(`^((?i:(https?|all|no)_proxy)|KUBE(CONFIG|RC|CACHEDIR|RELAY_RUN)|` +
	`(KUBE|KUBECTL|KUBERNETES|HELM|K8S|OTEL|XDG|LISTEN|WATCHDOG|WSL)_.*|(CREDENTIALS|RUNTIME|STATE)_DIRECTORY|NOTIFY_SOCKET|JOURNAL_STREAM|` +
	`BROWSER|(WAYLAND_)?DISPLAY|SSH_CONNECTION|ZDOTDIR|GOTMPDIR)$`)

// home is the tests' home directory while they run.
var home string

// Run implements [Tests].
func (i isolated) Run() int {
	resetUmask()
	err := errors.Join(keepGoSettings(), os.Setenv("TMPDIR", shortTempDir()))
	if err == nil {
		home, err = os.MkdirTemp("", "kuberelay-home-")
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "cannot prepare the tests' environment:", err)
		return 1
	}
	defer func() { _ = os.RemoveAll(home) }()
	for _, variable := range os.Environ() {
		if name, _, _ := strings.Cut(variable, "="); userSetting.MatchString(name) {
			_ = os.Unsetenv(name) // the name is valid
		}
	}
	_ = os.Setenv("HOME", home)
	return i.tests.Run()
}

// keepGoSettings lets tests that build a program find Go's caches from another home directory.
func keepGoSettings() error {
	var settings map[string]string
	out, _ := exec.Command("go", "env", "-json", "GOCACHE", "GOENV", "GOMODCACHE", "GOPATH").Output()
	_ = json.Unmarshal(out, &settings) // a test binary also runs without Go
	var err error
	for name, value := range settings {
		err = errors.Join(err, os.Setenv(name, value))
	}
	return err
}

// shortTempDir returns a directory for temporary files, without symlinks in its path. It prefers a
// short one: a Unix socket's path has at most 103 bytes on macOS, and t.TempDir adds up to 79.
func shortTempDir() string {
	for _, dir := range []string{os.TempDir(), "/tmp"} {
		if dir, err := filepath.EvalSymlinks(dir); err == nil && filepath.IsAbs(dir) && len(dir) <= len("/private/tmp") && writable(dir) {
			return dir
		}
	}
	return os.TempDir()
}

func writable(dir string) bool {
	probe, err := os.MkdirTemp(dir, "kuberelay-")
	return err == nil && os.Remove(probe) == nil
}
