package fileperm

import (
	"io/fs"
	"os"
	"path/filepath"
)

// Exclusive reports whether only root and this process's user decide which file an absolute path names.
// The file itself may also belong to the user with the ID owner. Unlike [Kept], it trusts no group, and
// no file directly in a sticky directory, where another user may have made a hard link.
func Exclusive(path string, owner int) bool {
	var w pathWalk
	resolved, err := w.follow(path)
	if err != nil { // perhaps only the file itself belongs to another user
		w = pathWalk{}
		dir, err := w.follow(filepath.Dir(path))
		if err != nil {
			return false
		}
		resolved = filepath.Join(dir, filepath.Base(path))
	}
	info, err := os.Lstat(resolved)
	if err != nil || info.Mode()&fs.ModeSymlink != 0 {
		return false
	}
	uid, _ := ownerOf(info)
	return !w.shared && !othersCouldCreate(filepath.Dir(resolved), info) &&
		(uid == owner || checkOwner(resolved, info) == nil)
}

// othersCouldCreate reports whether a user other than a directory's owner could have put an entry there.
func othersCouldCreate(dir string, entry fs.FileInfo) bool {
	info, err := os.Stat(dir)
	if err != nil {
		return true
	}
	writableByOthers := info.Mode()&0o022 != 0
	sticky := info.Mode()&fs.ModeSticky != 0
	return writableByOthers && (!sticky || !entry.IsDir())
}
