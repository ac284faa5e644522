package runfiles

import (
	"context"
	"os"
	"path/filepath"
	"testing"
)

func TestAChangeIsReportedUnlessInotifyFails(t *testing.T) {
	dir := t.TempDir()
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	working, failed := watchDirectory(ctx, dir), watchDirectory(ctx, filepath.Join(dir, "absent"))
	check(t, os.WriteFile(filepath.Join(dir, "file"), nil, 0o600))
	if !working.wait(ctx) || failed.wait(ctx) {
		t.Error("want a report from inotify, and polling without it")
	}
}
