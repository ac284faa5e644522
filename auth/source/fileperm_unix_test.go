//go:build unix

package source

import (
	"errors"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"k8s.io/client-go/rest"

	"github.com/kuberelay/kuberelay/internal/os/fileperm"
)

// Whoever can write its directory could create it between the check and the run.
func TestTheDirectoryOfAMissingPluginCounts(t *testing.T) {
	dir := t.TempDir()
	plugin := filepath.Join(dir, "plugin")
	if err := errors.Join(CheckProgram(plugin), os.Chmod(dir, 0o777), os.Chmod(filepath.Dir(dir), 0o755)); err != nil {
		t.Fatal(err)
	}
	if err := CheckProgram(plugin); !errors.As(err, new(*fileperm.Error)) {
		t.Errorf("%v, want it refused", err)
	}
}

// In a directory such as /tmp, anybody can create a program that was missing at the check.
func TestAPluginThatAppearsAfterTheCheckIsNotRun(t *testing.T) {
	p := script(t, `touch "$0.ran"`)
	path := p.config.Command
	if err := os.Rename(path, path+".hidden"); err != nil {
		t.Fatal(err)
	}
	p.confine()
	check := p.trust
	p.trust = func(cmd *exec.Cmd) error {
		defer func() {
			if err := os.Rename(path+".hidden", path); err != nil {
				t.Error(err)
			}
		}()
		return check(cmd)
	}
	if _, err := p.fetch(t.Context()); err == nil || !strings.HasPrefix(err.Error(), "not installed") {
		t.Errorf("%v, want it not installed", err)
	}
	if _, err := os.Stat(path); err != nil {
		t.Errorf("the plugin has not appeared: %v", err)
	}
	if _, err := os.Stat(path + ".ran"); err == nil {
		t.Error("the plugin was run")
	}
}

func TestTrustedRefusesAPluginThatHasBecomeWritable(t *testing.T) {
	config := script(t, "exit 0").config
	s, err := Trusted(&rest.Config{ExecProvider: config}, &url.URL{Scheme: "https"}, nil)
	if err := errors.Join(err, os.Chmod(config.Command, 0o777)); err != nil {
		t.Fatal(err)
	}
	if _, err := s.Fetch(t.Context()); !errors.As(err, new(*fileperm.Error)) {
		t.Errorf("%v, want it refused", err)
	}
}
