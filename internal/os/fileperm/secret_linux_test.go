package fileperm_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/kuberelay/kuberelay/internal/os/fileperm"
)

// TestASecretThatCannotBeReadIsNamed reads this process's memory from the address 0 on,
// which fails.
func TestASecretThatCannotBeReadIsNamed(t *testing.T) {
	if _, err := fileperm.ReadSecret("/proc/self/mem", 8); err == nil || !strings.HasPrefix(err.Error(), "read /proc/self/mem: ") {
		t.Errorf("%v, want an error that names the file", err)
	}
}

// TestAMissingCredentialsDirectoryAllowsNothing: only what lies in systemd's directory may
// be read by a group.
func TestAMissingCredentialsDirectoryAllowsNothing(t *testing.T) {
	dir := t.TempDir()
	t.Setenv("CREDENTIALS_DIRECTORY", filepath.Join(dir, "missing"))
	path := filepath.Join(dir, "token")
	if err := os.WriteFile(path, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	if err := os.Chmod(path, 0o640); err != nil {
		t.Fatal(err)
	}
	if err := fileperm.Secret(path); err == nil || !strings.Contains(err.Error(), "(mode 0640)") {
		t.Errorf("%v, want it refused for its mode", err)
	}
}
