package recording

import (
	"os"

	"golang.org/x/sys/unix"
)

// freeBytes returns the space available to non-root users on a path's file system, or -1 if that is
// unknown.
func freeBytes(path string) int64 {
	var s unix.Statfs_t
	if unix.Statfs(path, &s) != nil {
		return -1
	}
	return int64(s.Bavail * uint64(s.Bsize))
}

// startWriting starts the writeback of a file's data, without waiting. The next sync reports any error.
func startWriting(f *os.File) {
	if raw, err := f.SyscallConn(); err == nil {
		_ = raw.Control(func(fd uintptr) { _ = unix.SyncFileRange(int(fd), 0, 0, unix.SYNC_FILE_RANGE_WRITE) })
	}
}
