//go:build !unix

package filechange

import "io/fs"

// ownerOf returns nil: files have no numeric owner on this system.
func ownerOf(fs.FileInfo) *Owner { return nil }
