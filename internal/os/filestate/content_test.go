package filestate

import (
	"path/filepath"
	"testing"
	"time"
)

func TestOnlyARegularFileHasContent(t *testing.T) {
	dir := t.TempDir()
	file := filepath.Join(dir, "file")
	touch(t, file, "text", time.Now())
	for path, want := range map[string]struct {
		exists  bool
		content string
	}{file: {true, "text"}, dir: {true, ""}, filepath.Join(dir, "missing"): {}} {
		if exists, content := Exists(path), Content(path); exists != want.exists || string(content) != want.content {
			t.Errorf("%s: exists: %t, content %q", path, exists, content)
		}
	}
}
