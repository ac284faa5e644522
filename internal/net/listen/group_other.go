//go:build !unix

package listen

import "io/fs"

// copyGroup does nothing: files have no group on this system.
func copyGroup(string, fs.FileInfo, fs.FileInfo) {}
