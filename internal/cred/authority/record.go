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

// CopyMarker is a file in the [RecordDirectory]. Its presence means that the record came from another host. It has
// the time of that host's last bundle.
const CopyMarker = "copied"

// LacksKey reports whether the CA key is known to be absent from a directory.
func LacksKey(dir string) bool {
	_, err := os.Stat(filepath.Join(dir, KeyFile))
	return errors.Is(err, fs.ErrNotExist)
}

// RecordIsElsewhere reports whether a directory has only a copy of the record that another host keeps. A missing CA
// key alone does not show that, because an operator may keep the key offline between uses.
func RecordIsElsewhere(dir string) bool {
	_, err := os.Stat(filepath.Join(dir, RecordDirectory, CopyMarker))
	return err == nil && LacksKey(dir)
}

// HasRecord reports whether the CA in a directory has recorded any user certificates.
func HasRecord(dir string) bool {
	if RecordIsElsewhere(dir) {
		return false
	}
	entries, _ := os.ReadDir(filepath.Join(dir, RecordDirectory)) // kuberelay doctor reports a record that cannot be read
	return slices.ContainsFunc(entries, func(e os.DirEntry) bool { return filepath.Ext(e.Name()) == ".json" })
}
