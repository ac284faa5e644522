package fileperm

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func TestCreatable(t *testing.T) {
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "file"), nil, 0o600); err != nil {
		t.Fatal(err)
	}
	for path, want := range map[string]string{"new": "", "none/new": "create it", "file/new": "must be able to create files there"} {
		if err := Creatable(filepath.Join(dir, path)); (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %q", path, err, want)
		}
	}
}
