//go:build !unix

package admin

import "io/fs"

// groupOf returns "unknown": a file's group cannot be determined on this system.
func groupOf(fs.FileInfo) string { return "unknown" }
