//go:build !unix

package fileperm

import "io/fs"

// ownerOf returns false: this system has no user IDs.
func ownerOf(fs.FileInfo) (uid int, known bool) { return 0, false }

// groupOf returns false as well.
func groupOf(fs.FileInfo) (gid int, known bool) { return 0, false }

// hasOneName returns false, because the number of hard links is unknown.
func hasOneName(fs.FileInfo) bool { return false }
