package configdir

import (
	"context"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/kuberelay/kuberelay/internal/cred/authority"
)

func TestCommandsExcludeEachOtherWithAndWithoutTheCAKey(t *testing.T) {
	failFast, cancel := context.WithCancel(t.Context())
	cancel()
	for _, file := range []string{authority.KeyFile, "config.yaml"} {
		t.Run(file, func(t *testing.T) {
			dir := t.TempDir()
			if err := os.WriteFile(filepath.Join(dir, file), nil, 0o600); err != nil {
				t.Fatal(err)
			}
			for range 2 {
				unlock, err := Lock(failFast, filepath.Join(dir, "config.yaml"))
				if err != nil {
					t.Fatal(err)
				}
				_, err = Lock(failFast, filepath.Join(dir, "config.yaml"))
				unlock()
				if err == nil || !strings.HasSuffix(err.Error(), "is running: try again") {
					t.Errorf("the second command: %v", err)
				}
			}
		})
	}
}
