//go:build linux || darwin

package recording

import "golang.org/x/sys/unix"

// freeBytes is what a user other than root can still write to a path's file system; 0 on error.
func freeBytes(path string) int64 {
	var s unix.Statfs_t
	if unix.Statfs(path, &s) != nil {
		return 0
	}
	return int64(s.Bavail * uint64(s.Bsize))
}
