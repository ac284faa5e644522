//go:build unix

package filestate

import (
	"os"
	"syscall"
)

// inode returns a file's inode number. Files on different devices may have the same one.
func inode(info os.FileInfo) uint64 { return info.Sys().(*syscall.Stat_t).Ino }
