package fileperm_test

import (
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/kuberelay/kuberelay/internal/os/fileperm"
)

func TestOnlyInAPodIsTheOwnGroupTrusted(t *testing.T) {
	for _, c := range []struct {
		name, pod  string
		mode       os.FileMode
		otherGroup bool
		accepted   bool
	}{
		{"as the kubelet leaves it", "10.96.0.1", 0o660, false, true},
		{"outside a pod", "", 0o660, false, false},
		{"writable for everybody", "10.96.0.1", 0o662, false, false},
		{"of another group", "10.96.0.1", 0o660, true, false},
	} {
		t.Setenv("KUBERNETES_SERVICE_HOST", c.pod)
		path := filepath.Join(t.TempDir(), "file")
		if err := errors.Join(os.WriteFile(path, nil, 0o600), os.Chmod(path, c.mode)); err != nil {
			t.Fatal(err)
		}
		if c.otherGroup && os.Chown(path, -1, 54321) != nil {
			continue // only root can
		}
		for rule, err := range map[string]error{"Public": fileperm.Public(path), "Secret": fileperm.Secret(path), "Program": fileperm.Program(path)} {
			if (err == nil) != c.accepted {
				t.Errorf("%s: %s: %v, want it accepted: %t", c.name, rule, err, c.accepted)
			}
		}
	}
}
