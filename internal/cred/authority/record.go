package authority

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
)

// RecordDirectory is beside the CA's files, and has a file for each certificate issued to a user.
const RecordDirectory = "certificates"

// LacksKey reports whether the CA key is known to be absent from a directory.
func LacksKey(dir string) bool {
	_, err := os.Stat(filepath.Join(dir, KeyFile))
	return errors.Is(err, fs.ErrNotExist)
}

// HasRecord reports whether the CA in a directory has recorded any user certificates. Without the CA key, a record is
// only a copy.
func HasRecord(dir string) bool {
	if LacksKey(dir) {
		return false
	}
	entries, _ := os.ReadDir(filepath.Join(dir, RecordDirectory)) // kuberelay doctor reports a record that cannot be read
	return slices.ContainsFunc(entries, func(e os.DirEntry) bool { return filepath.Ext(e.Name()) == ".json" })
}
