//go:build unix

package listen

import (
	"io/fs"
	"os"
	"syscall"
)

// copyGroup gives the new file at path the group of the former one. If this process lacks the permission, the
// file keeps the group that it would have after a restart.
func copyGroup(path string, made, former fs.FileInfo) {
	if group := former.Sys().(*syscall.Stat_t).Gid; group != made.Sys().(*syscall.Stat_t).Gid {
		_ = os.Lchown(path, -1, int(group))
	}
}
