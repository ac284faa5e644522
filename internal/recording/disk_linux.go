package recording

import (
	"os"

	"golang.org/x/sys/unix"
)

// freeBytes is what a user other than root can still write to a path's file system; -1: not known.
func freeBytes(path string) int64 {
	var s unix.Statfs_t
	if unix.Statfs(path, &s) != nil {
		return -1
	}
	return int64(s.Bavail * uint64(s.Bsize))
}

// startWriting sends a file's data to the disk. The next sync has any error.
func startWriting(f *os.File) {
	if raw, err := f.SyscallConn(); err == nil {
		_ = raw.Control(func(fd uintptr) { _ = unix.SyncFileRange(int(fd), 0, 0, unix.SYNC_FILE_RANGE_WRITE) })
	}
}
