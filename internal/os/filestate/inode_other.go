//go:build !unix

package filestate

import "os"

// inode returns the same number for all files, because package os does not expose a file's ID here.
func inode(os.FileInfo) uint64 { return 0 }
