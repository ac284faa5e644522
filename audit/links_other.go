//go:build !unix

package audit

import "io/fs"

// unlinked is false: on this system, an open file cannot be deleted.
func unlinked(fs.FileInfo) bool { return false }
