//go:build !linux

package fileperm

import "io/fs"

// hasPrivateGroup returns false: on this system, the members of a group are unknown.
func hasPrivateGroup(string, fs.FileInfo) bool { return false }
