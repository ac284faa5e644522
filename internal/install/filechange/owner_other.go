//go:build !unix

package filechange

import "io/fs"

// OwnerOf returns nil: files have no numeric owner on this system.
func OwnerOf(fs.FileInfo) *Owner { return nil }
